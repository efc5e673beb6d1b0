import { useState } from 'preact/hooks'
import { useWidth } from './hooks.js'
import { closest, lineThrough, roundedUp, xOf, yOf, type Frame, type Point } from './plot.js'

export interface Series {
  readonly name: string
  readonly points: readonly Point[]
}

interface ChartProps {
  readonly title: string
  readonly series: readonly Series[]
  readonly text: (value: number) => string
  readonly now: number
  readonly spanMs: number
}

const HEIGHT = 96

/** The last minutes as lines, with the newest values in words, or those under the pointer. */
export function Chart({ title, series, text, now, spanMs }: ChartProps) {
  const [element, width] = useWidth(400)
  const [pointed, setPointed] = useState<number | null>(null)
  const most = roundedUp(Math.max(...series.flatMap(({ points }) => points.map(({ value }) => value)), 0))
  const frame: Frame = { width, height: HEIGHT, now, spanMs, most }
  const at = pointed === null ? now : now - (1 - pointed / width) * spanMs
  const shown = series.map(({ points }) => (pointed === null ? (points.at(-1) ?? null) : closest(points, at)))
  return (
    <figure class="chart">
      <figcaption>
        <h3>{title}</h3>
        {series.map(({ name }, index) => (
          <span key={name} class={`series s${index}`}>
            <svg width="18" height="8" aria-hidden="true">
              <path d="M0 4H18" />
            </svg>
            {name} <b>{shown[index] ? text(shown[index].value) : '–'}</b>
          </span>
        ))}
      </figcaption>
      <div
        ref={element}
        onPointerMove={event => setPointed(event.offsetX)}
        onPointerLeave={() => setPointed(null)}
      >
        <svg width={width} height={HEIGHT + 18} aria-hidden="true">
          {[0, 0.5, 1].map(part => (
            <line
              key={part}
              class="grid"
              x2={width}
              y1={yOf(frame, most * part)}
              y2={yOf(frame, most * part)}
            />
          ))}
          {series.map(({ name, points }, index) => (
            <path key={name} class={`s${index}`} d={lineThrough(points, frame)} />
          ))}
          {pointed !== null && shown[0] && (
            <line class="pointed" x1={xOf(frame, shown[0].at)} x2={xOf(frame, shown[0].at)} y2={HEIGHT} />
          )}
          <text y="11">{text(most)}</text>
          <text y={HEIGHT + 14}>{spanMs / 60_000} min ago</text>
          <text x={width} y={HEIGHT + 14} class="end">
            now
          </text>
        </svg>
      </div>
    </figure>
  )
}
