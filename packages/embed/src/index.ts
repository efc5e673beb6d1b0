/**
 * Runs kvorum inside your own process.
 *
 *   startNode -> EmbeddedNode --db--> calls -> server -> node
 */
export { EmbeddedNode, startNode, type Flags, type NodeOptions } from './embeddedNode.js'
export { EmbeddedCluster, startCluster, type ClusterOptions } from './embeddedCluster.js'
