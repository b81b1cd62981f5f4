// Corrections of the older engine's built-in objects. See quickjs/mend.go.

const { asUintN } = BigInt;

if (asUintN(64, -1n) < 0n) {
  const fromAsync = Array.fromAsync as (...args: unknown[]) => Promise<unknown[]>;
  const escapeFlat = (RegExp as unknown as { escape(text: unknown): string }).escape;

  // The engine's elements are not enumerable, so Object.keys and spreading into an object miss them.
  Object.assign(Array, {
    async fromAsync(this: unknown, items: unknown, ...rest: unknown[]): Promise<unknown[]> {
      const array = await fromAsync.call(this, items, ...rest);
      for (let n = 0; n < array.length; n++) Object.defineProperty(array, n, { enumerable: true });
      return array;
    },
  });

  // The engine's result can be negative.
  Object.assign(BigInt, {
    asUintN(bits: number, value: bigint): bigint {
      const width = Math.trunc(bits);
      const result = asUintN(width, value);
      return result < 0n ? result + (1n << BigInt(width)) : result;
    },
  });

  // The engine reads other memory if a long text was joined with +.
  Object.assign(RegExp, { escape: (text: unknown): string => escapeFlat(typeof text === 'string' ? text.slice(0) : text) });
}

export {};
