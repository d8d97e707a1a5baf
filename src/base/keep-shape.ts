const examples: object[] = [];

/**
 * For a class whose objects are few, short-lived and used in hot loops. When a full collection finds none of them, V8
 * drops their hidden class, and with it all code that was optimised for it. One example that stays prevents that.
 */
export function keepShape(example: object): void {
  examples.push(example);
}
