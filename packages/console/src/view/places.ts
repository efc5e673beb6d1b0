export interface Place {
  readonly x: number
  readonly y: number
}

export interface Drawing {
  readonly width: number
  readonly height: number
  readonly boxWidth: number
  readonly places: readonly Place[]
}

export const BOX_HEIGHT = 58
const BOX_WIDTH = 148
const BOX_WIDTH_LEAST = 108
const MARGIN = 4

/**
 * Members on an oval, the first one at the top, so that every two can be linked by a straight line. Where the page is
 * narrower than they need, the drawing is wider than the page and made smaller as a whole.
 */
export function drawingOf(count: number, available: number): Drawing {
  const boxWidth = available < 460 ? BOX_WIDTH_LEAST : BOX_WIDTH
  const width = Math.max(
    Math.min(available, 640),
    (boxWidth + 14) * (count < 3 ? count : count < 7 ? 2.6 : count / 2),
  )
  const height = count === 1 ? BOX_HEIGHT + 2 * MARGIN : Math.max(220, count * 46 + 60)
  const [radiusX, radiusY] = [(width - boxWidth) / 2 - MARGIN, (height - BOX_HEIGHT) / 2 - MARGIN]
  const places = Array.from({ length: count }, (_, at): Place => {
    // Two stand side by side.
    const angle = (2 * Math.PI * at) / count - (count === 2 ? Math.PI : Math.PI / 2)
    return count === 1
      ? { x: width / 2, y: height / 2 }
      : { x: width / 2 + radiusX * Math.cos(angle), y: height / 2 + radiusY * Math.sin(angle) }
  })
  const [top, bottom] = [Math.min(...places.map(({ y }) => y)), Math.max(...places.map(({ y }) => y))]
  const lift = top - BOX_HEIGHT / 2 - MARGIN
  return {
    width,
    height: bottom - top + BOX_HEIGHT + 2 * MARGIN,
    boxWidth,
    places: places.map(({ x, y }) => ({ x, y: y - lift })),
  }
}
