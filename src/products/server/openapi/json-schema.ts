/** These functions build JSON Schemas. The last argument of each is an optional description. */

export type Schema = Readonly<Record<string, unknown>>;

/** Schemas by name, such as those of members, parameters or headers. */
export type Schemas = Readonly<Record<string, Schema>>;

export const string = (description?: string): Schema => ({ type: 'string', description });
export const number = (description?: string): Schema => ({ type: 'number', description });
export const integer = (description?: string): Schema => ({ type: 'integer', description });
export const boolean = (description?: string): Schema => ({ type: 'boolean', description });
export const anyObject = (description?: string): Schema => ({ type: 'object', description });
export const arrayOf = (items: Schema, description?: string): Schema => ({ type: 'array', items, description });
export const atLeast = (minimum: number, description?: string): Schema => ({ ...integer(description), minimum });
export const whole = (description?: string): Schema => ref('WholeNumber', description);

export function flag(fallback: boolean, description?: string): Schema {
  return { ...boolean(description), default: fallback };
}

export function choice(values: readonly string[], description?: string): Schema {
  return { ...string(description), enum: values };
}

export function between(minimum: number, maximum: number, description?: string): Schema {
  return { ...integer(description), minimum, maximum };
}

/** Refers to one of the schemas in `schemas.ts`. */
export function ref(name: string, description?: string): Schema {
  return { $ref: `#/components/schemas/${name}`, description };
}

/** As in TypeScript, a member whose name ends in `?` is optional. */
export function object(members: Schemas, description?: string): Schema {
  const properties: Record<string, Schema> = {};
  const required: string[] = [];
  for (const [name, schema] of Object.entries(members)) {
    const isOptional = name.endsWith('?');
    properties[isOptional ? name.slice(0, -1) : name] = schema;
    if (!isOptional) required.push(name);
  }
  return { ...anyObject(description), properties, required: required.length > 0 ? required : undefined };
}

/** Describes an object that must have no other members. */
export function closedObject(members: Schemas, description?: string): Schema {
  return { ...object(members, description), additionalProperties: false };
}
