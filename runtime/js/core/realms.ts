/** Like instanceof for a class of the language, but also for the objects from a context of node:vm. */
export function isA<T>(value: unknown, type: { prototype: T; name: string }): value is T {
  if (value instanceof Object) return value instanceof (type as unknown as typeof Object);
  return Object.prototype.toString.call(value) === `[object ${type.name}]`;
}
