import { LIMITS } from '@kvorum/model'
import { createOverlay, overlayDrop, overlayFreeze, type Overlay, type Step } from '@kvorum/machine'
import type { Engine } from '@kvorum/storage'

/** Lets state machines write to a store without a node. */
export class RowWriter {
  readonly overlay: Overlay = createOverlay()
  readonly engine: Engine

  constructor(engine: Engine) {
    this.engine = engine
  }

  /** Keeps the overlay small, however much the step writes. */
  async run<Value>(step: Step<Value>): Promise<Value> {
    for (let state = step.next(); ; state = step.next(await this.engine.fetch(state.value))) {
      if (this.overlay.activeBytes >= LIMITS.flushBytes) await this.flush({ sync: false })
      if (state.done === true) return state.value
    }
  }

  async flush(options: { readonly sync: boolean }): Promise<void> {
    const layer = overlayFreeze(this.overlay)
    if (layer === null) return
    await this.engine.batch(layer.writes, options)
    overlayDrop(this.overlay, layer.id)
  }
}
