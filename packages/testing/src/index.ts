/**
 * Runs your tests against a simulated cluster. A seed determines the timing of calls, the clock and the faults.
 *
 *   simulate --> body(db, clock, faults, random) --calls--> Road --> Machine: edge --> simulated node
 *       \--------- steps of the schedule, between which promises run until they all wait ---------/
 */
export { simulate, type Run, type Simulation, type SimulationOptions } from './simulate.js'
export type { DrawnFaults } from './drawnFaults.js'
export type { Faults } from './faults.js'
export type { SimulatedClock } from './simulatedClock.js'
