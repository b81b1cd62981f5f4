// util.types. The tests call a method of the class, so a prototype alone can't deceive them.

type Test = (value: unknown) => boolean;

/** Returns a test for whether a method or getter of a class accepts a value as this. */
function accepts(type: { prototype: object }, member: string): Test {
  const { get, value: method } = Object.getOwnPropertyDescriptor(type.prototype, member)!;
  return (value) => {
    if (typeof value !== 'object' || value === null || value === type.prototype) return false;
    // A failure costs a stack trace, and most values are plain.
    if (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype) return false;
    try {
      (get ?? method).call(value);
      return true;
    } catch {
      return false;
    }
  };
}

function tagged(...tags: string[]): Test {
  return (value) => tags.includes(Object.prototype.toString.call(value).slice(8, -1));
}

const typedArrayName = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Int8Array.prototype), Symbol.toStringTag)!.get!;

const boxes = {
  isBigIntObject: accepts(BigInt, 'valueOf'),
  isBooleanObject: accepts(Boolean, 'valueOf'),
  isNumberObject: accepts(Number, 'valueOf'),
  isStringObject: accepts(String, 'valueOf'),
  isSymbolObject: accepts(Symbol, 'valueOf'),
};

const types: Record<string, Test> = {
  ...boxes,
  isBoxedPrimitive: (value) => Object.values(boxes).some((test) => test(value)),
  isArrayBuffer: accepts(ArrayBuffer, 'byteLength'),
  isSharedArrayBuffer: accepts(SharedArrayBuffer, 'byteLength'),
  isAnyArrayBuffer: (value) => types.isArrayBuffer(value) || types.isSharedArrayBuffer(value),
  isArrayBufferView: ArrayBuffer.isView,
  isTypedArray: (value) => typedArrayName.call(value) !== undefined,
  isDataView: accepts(DataView, 'buffer'),
  isDate: accepts(Date, 'getTime'),
  isRegExp: accepts(RegExp, 'source'),
  isMap: accepts(Map, 'size'),
  isSet: accepts(Set, 'size'),
  isWeakMap: accepts(WeakMap, 'has'),
  isWeakSet: accepts(WeakSet, 'has'),
  isNativeError: Error.isError,
  isPromise: (value) => value instanceof Promise,
  isProxy: () => false, // the engine doesn't tell
  isArgumentsObject: tagged('Arguments'),
  isAsyncFunction: tagged('AsyncFunction', 'AsyncGeneratorFunction'),
  isGeneratorFunction: tagged('GeneratorFunction', 'AsyncGeneratorFunction'),
  isGeneratorObject: tagged('Generator', 'AsyncGenerator'),
  isMapIterator: tagged('Map Iterator'),
  isSetIterator: tagged('Set Iterator'),
  isModuleNamespaceObject: tagged('Module'),
  isCryptoKey: tagged('CryptoKey'),
  isKeyObject: tagged('KeyObject'),
  isExternal: () => false,
};

for (const element of 'Int8 Uint8 Uint8Clamped Int16 Uint16 Int32 Uint32 Float16 Float32 Float64 BigInt64 BigUint64'.split(' ')) {
  types[`is${element}Array`] = (value) => typedArrayName.call(value) === `${element}Array`;
}

export default types;
