const SLICE_BYTES = 1024 * 1024
const GROWTH = 8

/** How many versions to fetch after `count` of them took `bytes`. Their sizes are not known beforehand, and each may have a megabyte. */
export const nextSlice = (count: number, bytes: number): number =>
  Math.max(1, Math.min(GROWTH * count, Math.floor((SLICE_BYTES * count) / (bytes + 1))))
