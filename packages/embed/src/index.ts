/**
 * Runs kvorum inside your own process.
 *
 *   startNode -> EmbeddedNode --db--> calls -> server -> node
 */
export { EmbeddedNode, startNode, type NodeOptions } from './embeddedNode.js'
export type { Flags } from './flags.js'
export { EmbeddedCluster, startCluster, type ClusterOptions } from './embeddedCluster.js'
