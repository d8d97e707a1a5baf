/** `mkfs` creates this directory in the root of a volume. It belongs to `fsck`, and usually only root can read it. */
export const LOST_AND_FOUND = 'lost+found';
