/** Returns a binding for a product that wasmatrix lacks. Templates have such bindings without using them. */
export function absent(product: string, name: string): object {
  return new Proxy(
    {},
    {
      get(none, key): unknown {
        if (typeof key === 'symbol' || key in none || key === 'then' || key === 'toJSON') return Reflect.get(none, key);
        return () => {
          throw new TypeError(
            `env.${name}.${key} is not available: wasmatrix lacks ${product}; with --without ${name}, frameworks do without it`,
          );
        };
      },
    },
  );
}
