/** What the request handlers and the coordinator exchange. The names are those on the wire. */

export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable';

export interface Identity {
  /** Empty until the coordinator has assigned one. */
  readonly memberId: string;
  /** Only a static member has one. */
  readonly groupInstanceId: string | null;
}

export interface Heartbeat extends Identity {
  readonly groupId: string;
  readonly generationId: number;
}

export interface Join extends Identity {
  readonly groupId: string;
  readonly clientId: string;
  readonly clientHost: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly protocolType: string;
  /** In the order of preference. */
  readonly protocols: readonly { readonly name: string; readonly metadata: Uint8Array }[];
  /** Whether the client understands `MEMBER_ID_REQUIRED`. */
  readonly asksForId: boolean;
  readonly canSkipAssignment: boolean;
}

export interface Joined {
  readonly errorCode: number;
  readonly memberId: string;
  readonly generationId?: number;
  readonly protocolType?: string;
  readonly protocolName?: string;
  readonly leader?: string;
  readonly skipAssignment?: boolean;
  readonly members?: readonly (Identity & { readonly metadata: Uint8Array | undefined })[];
}

export interface Sync extends Heartbeat {
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[];
}

export interface Synced {
  readonly errorCode: number;
  readonly protocolType?: string;
  readonly protocolName?: string;
  readonly assignment?: Uint8Array | undefined;
}

/** Is called once, at once or later, and must not call the coordinator. */
export type Reply<Answer> = (answer: Answer) => void;

export interface GroupOverview {
  readonly groupId: string;
  readonly groupState: GroupState;
  readonly protocolType: string;
}

export interface GroupDescription extends GroupOverview {
  readonly protocolData: string;
  readonly members: readonly MemberDescription[];
}

interface MemberDescription extends Identity {
  readonly clientId: string;
  readonly clientHost: string;
  readonly memberMetadata: Uint8Array | undefined;
  readonly memberAssignment: Uint8Array | undefined;
}
