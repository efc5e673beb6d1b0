/**
 * Use this instead of `instanceof Error`. Jest runs a program in a context of its own, where the errors of Node.js and of native
 * modules are not instances of `Error`.
 */
export const isError = (value: unknown): value is Error =>
  Object.prototype.toString.call(value) === '[object Error]' ||
  // For objects that only inherit from it, such as a DOMException.
  Object.prototype.isPrototypeOf.call(Error.prototype, value as object)
