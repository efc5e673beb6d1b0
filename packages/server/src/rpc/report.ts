import { ok } from '@kvorum/model'
import { EVENTS_MAX } from '../overview/overview.js'
import { clusterHeader } from './cluster.js'
import type { Unary } from './handler.js'

const EVENTS = 100

export const clusterReport: Unary<'kvorum.v1.Report/Cluster'> = async edge => {
  const report = await edge.overview.cluster()
  return ok({ header: clusterHeader(edge), json: JSON.stringify(report) })
}

export const clusterEvents: Unary<'kvorum.v1.Report/Events'> = async (edge, { limit }) => {
  const events = await edge.overview.events(Math.min(limit || EVENTS, EVENTS_MAX))
  return ok({ header: clusterHeader(edge), json: JSON.stringify(events) })
}
