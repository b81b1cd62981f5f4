/**
 * Returns a constructor for a class's instances that also works without new. Older packages inherit
 * with Base.call(this), which a class rejects. init must do all that the class's constructor does.
 */
export function callable<T extends object, A extends unknown[], C extends new (...args: A) => T>(
  name: string,
  type: C & (new (...args: A) => T),
  init: (self: T, ...args: A) => void,
): C {
  function construct(this: T | undefined, ...args: A): T | undefined {
    if (!(this instanceof type)) return new type(...args);
    init(this as T, ...args);
    return undefined;
  }
  construct.prototype = type.prototype;
  Object.defineProperty(type.prototype, 'constructor', { value: construct });
  Object.defineProperty(construct, 'name', { value: name });
  // Packages also mix the methods into their own objects, with for…in or Object.assign.
  for (const key of Object.getOwnPropertyNames(type.prototype)) {
    const isMethod = 'value' in Object.getOwnPropertyDescriptor(type.prototype, key)!;
    if (isMethod && key !== 'constructor') Object.defineProperty(type.prototype, key, { enumerable: true });
  }
  return Object.setPrototypeOf(construct, type);
}

/** Returns a class that can also be called without new. */
export function withoutNew<C extends new (...args: never[]) => object>(type: C): C {
  const proxy = new Proxy(type, { apply: (_, _self, args) => Reflect.construct(type, args) });
  Object.defineProperty(type.prototype, 'constructor', { value: proxy });
  return proxy;
}
