import type { MemberState } from '../data/members.js'

/** What a colour says is said by a shape, too. */
const SHAPES = {
  ok: <path d="M8 1a7 7 0 1 1 0 14A7 7 0 0 1 8 1Zm3.2 4.2L7 9.4 4.8 7.2 3.7 8.3 7 11.6l5.3-5.3Z" />,
  warn: <path d="M8 1 15.5 14.5H.5ZM7.2 6v4.2h1.6V6Zm0 5.2v1.6h1.6v-1.6Z" />,
  error: (
    <path d="M5 1h6l4 4v6l-4 4H5l-4-4V5Zm.3 3.2L4.2 5.3 6.9 8l-2.7 2.7 1.1 1.1L8 9.1l2.7 2.7 1.1-1.1L9.1 8l2.7-2.7-1.1-1.1L8 6.9Z" />
  ),
  info: <path d="M8 1a7 7 0 1 1 0 14A7 7 0 0 1 8 1Zm-.8 6v5h1.6V7Zm0-3v1.7h1.6V4Z" />,
  unknown: <path d="M8 1a7 7 0 1 1 0 14A7 7 0 0 1 8 1Zm0 1.6a5.4 5.4 0 1 0 0 10.8A5.4 5.4 0 0 0 8 2.6Z" />,
} as const

export type Sign = keyof typeof SHAPES

export const SIGN_OF_STATE: Readonly<Record<MemberState, Sign>> = {
  serving: 'ok',
  slow: 'warn',
  notReady: 'error',
  silent: 'error',
  unknown: 'unknown',
}

/** Words stand beside it: it says nothing to those who cannot see it. */
export const SignIcon = ({ sign, x, y }: { sign: Sign; x?: number; y?: number }) => (
  <svg class={`sign ${sign}`} viewBox="0 0 16 16" width="16" height="16" x={x} y={y} aria-hidden="true">
    <g fill-rule="evenodd">{SHAPES[sign]}</g>
  </svg>
)
