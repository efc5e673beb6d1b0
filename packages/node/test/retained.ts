/** The bytes of all buffers that `root` keeps alive through public fields. A view counts with its whole buffer. */
export function retainedBytes(root: object): number {
  const reached = new Set<object>([root])
  let bytes = 0
  for (const object of reached) {
    if (object instanceof ArrayBuffer) bytes += object.byteLength
    for (const part of partsOf(object)) if (typeof part === 'object' && part !== null) reached.add(part)
  }
  return bytes
}

function partsOf(object: object): Iterable<unknown> {
  if (ArrayBuffer.isView(object)) return [object.buffer]
  return object instanceof Map || object instanceof Set ? object : Object.values(object)
}
