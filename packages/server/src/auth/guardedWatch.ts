import type {
  KeyRange,
  KvError,
  KvNode,
  WatchCreate,
  WatchRefusal,
  WatchRequest,
  WatchResponse,
  WatchStream,
} from '@kvorum/model'
import { LIMITS, refuse, watchResponseBytes } from '@kvorum/model'
import { decide, type Requirement } from '@kvorum/placement'
import { errorFor, grpcErrorText } from '@kvorum/protocol'
import type { AuthService, Caller } from './authService.js'

/** What is known of one watch while it is open. */
interface Watching {
  readonly requirement: Requirement
  /** Null: made while authentication was off, by whoever the caller says he is. */
  readonly user: string | null
  /** Of the user's password at the time; a new one ends what was opened with the old. */
  readonly credential: number
}

/** A request of the client, until the node has it; a creation, until it is answered. */
interface Asked {
  readonly request: WatchRequest
  /** Whether its time to be sent again is over; null: the node has not found it outdated yet. */
  isLate: (() => boolean) | null
}

interface Creating {
  readonly asked: Asked
  /** Null: it is sent only to be refused in its turn. */
  readonly watching: Watching | null
  /** The client has canceled its id since. A second sending would come after that. */
  isCanceled: boolean
}

/** A creation that a change of users or roles has overtaken, and the refusal that the client has not been told. */
interface Outdated {
  readonly asked: Asked
  readonly refusal: WatchResponse
}

const refusalOf = (error: KvError): WatchRefusal => ({ reason: reasonOf(error), code: error.code })
const reasonOf = (error: KvError): string => grpcErrorText(errorFor(error))

/** Whether the request creates a watch with an id that the client has chosen. */
const hasId = (request: WatchRequest, watchId: number): boolean =>
  request.kind === 'create' && watchId !== 0 && request.create.watchId === watchId

/**
 * Watches of one stream: each is decided when it is made, and again when users or roles have changed. A creation that
 * such a change overtakes on its way to the shards is decided and sent again, until the request timeout.
 */
export class GuardedWatch implements WatchStream {
  readonly #node: KvNode
  readonly #auth: AuthService
  readonly #caller: Caller
  readonly #receive: (response: WatchResponse) => void
  readonly #writes: readonly KeyRange[]
  readonly #inner: WatchStream
  /** Not sent to the node yet. */
  readonly #queue: Asked[] = []
  /** Not answered yet; answers come in the order of the requests. */
  readonly #creating: Creating[] = []
  /** Older than all of those. Nothing else is sent while there are any. */
  readonly #outdated: Outdated[] = []
  readonly #open = new Map<number, Watching>()
  readonly #unlist: () => void
  #fence: number
  #draining = false
  #looking = false
  #closed = false

  /** `ofCall`: what the watching call needs. A lock waits with a watch, and its user must still be allowed to write. */
  constructor(
    node: KvNode,
    auth: AuthService,
    caller: Caller,
    receive: (response: WatchResponse) => void,
    ofCall: Requirement = { kind: 'user' },
  ) {
    this.#writes = ofCall.kind === 'keys' ? ofCall.writes : []
    this.#node = node
    this.#auth = auth
    this.#caller = caller
    this.#receive = receive
    this.#fence = node.auth()?.fence ?? -1
    this.#inner = node.openWatch(response => this.#hear(response))
    this.#unlist = auth.everyNowAndThen(() => void this.#look())
  }

  send(request: WatchRequest): void {
    const asked: Asked = { request, isLate: null }
    const queued = this.#queue.length + this.#outdated.length
    if (queued === 0 && (request.kind !== 'create' || this.#isOff())) {
      this.#pass(asked)
      return
    }
    // Creations are bounded by the watchers of a stream, and nobody has use for more than as many other requests.
    if (request.kind !== 'create' && queued >= 2 * LIMITS.watchersPerStreamMax) return
    this.#queue.push(asked)
    void this.#drain()
  }

  consumed(bytes: number): void {
    this.#inner.consumed(bytes)
  }

  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#unlist()
    for (const { watching } of this.#creating) this.#giveBack(watching)
    for (const watching of this.#open.values()) this.#giveBack(watching)
    this.#inner.close()
  }

  #isOff(): boolean {
    return this.#node.auth()?.enabled === false
  }

  /** Sends the queue in its order. Outdated creations go first, once the node has answered all that followed them. */
  async #drain(): Promise<void> {
    if (this.#draining) return
    this.#draining = true
    while (
      !this.#closed &&
      (this.#outdated.length > 0 ? this.#creating.length === 0 : this.#queue.length > 0)
    )
      await (this.#outdated.length > 0 ? this.#requeueOutdated() : this.#sendNext())
    this.#draining = false
  }

  async #sendNext(): Promise<void> {
    const asked = this.#queue[0]!
    const decided = asked.request.kind === 'create' ? await this.#decide(asked.request.create) : null
    if (this.#closed || this.#outdated.length > 0) return
    this.#queue.shift()
    if (decided === null) this.#pass(asked)
    else this.#createShared(asked, decided.create, decided.watching)
  }

  async #requeueOutdated(): Promise<void> {
    const fresh = await this.#auth.refresh(this.#node)
    if (this.#closed) return
    if (!fresh.ok) return this.#refuseOutdated()
    const outdated = this.#outdated.splice(0)
    this.#queue.unshift(...outdated.map(({ asked }) => asked))
    for (const { refusal } of outdated) this.#inner.consumed(watchResponseBytes(refusal))
  }

  #refuseOutdated(): void {
    for (const { refusal } of this.#outdated.splice(0)) this.#receive(refusal)
  }

  #pass(asked: Asked): void {
    const { request } = asked
    if (request.kind === 'create')
      return this.#create(asked, request.create, this.#watching(request.create, null, 0))
    if (request.kind === 'cancel')
      for (const each of this.#creating) each.isCanceled ||= hasId(each.asked.request, request.watchId)
    this.#inner.send(request)
  }

  #create(asked: Asked, create: WatchCreate, watching: Watching | null): void {
    this.#creating.push({ asked, watching, isCanceled: false })
    this.#inner.send({ kind: 'create', create })
  }

  /** One of the watches that its user may have at this member. */
  #createShared(asked: Asked, create: WatchCreate, watching: Watching | null): void {
    const user = watching?.user ?? null
    if (user === null || this.#auth.watchers.take(user)) this.#create(asked, create, watching)
    else this.#create(asked, { ...create, refusal: refusalOf(refuse('tooManyRequests').error) }, null)
  }

  #giveBack(watching: Watching | null | undefined): void {
    const user = watching?.user ?? null
    if (user !== null) this.#auth.watchers.giveBack(user)
  }

  #watching({ range }: WatchCreate, user: string | null, credential: number): Watching {
    const requirement: Requirement = { kind: 'keys', reads: [range], writes: this.#writes, leases: false }
    return { requirement, user, credential }
  }

  async #decide(create: WatchCreate): Promise<{ create: WatchCreate; watching: Watching | null }> {
    const { requirement } = this.#watching(create, null, 0)
    const decision = await this.#auth.decide(this.#node, this.#caller, requirement)
    if (!decision.ok) return { create: { ...create, refusal: refusalOf(decision.error) }, watching: null }
    const { authority, rights } = decision.value
    if (authority === undefined || rights === null)
      return { create, watching: this.#watching(create, null, 0) }
    const { name, credentialRevision } = rights.user
    return {
      create: { ...create, authRevision: authority.fence },
      watching: this.#watching(create, name, credentialRevision),
    }
  }

  #hear(response: WatchResponse): void {
    if (this.#closed) return this.#receive(response)
    if (response.kind === 'created' || response.kind === 'refused') return this.#hearCreation(response)
    if (response.kind === 'canceled') {
      this.#giveBack(this.#open.get(response.watchId))
      this.#open.delete(response.watchId)
    }
    this.#receive(response)
  }

  #hearCreation(response: WatchResponse): void {
    const creating = this.#creating.shift()
    const watching = creating?.watching ?? null
    if (response.kind === 'created' && watching !== null) this.#open.set(response.watchId, watching)
    else this.#giveBack(watching)
    const isOutdated = response.kind === 'refused' && response.code === 'authOutdated'
    if (isOutdated && creating !== undefined && this.#maySendAgain(creating))
      this.#outdated.push({ asked: creating.asked, refusal: response })
    else {
      // Clients match answers to requests by their order, so earlier ones cannot wait any longer.
      this.#refuseOutdated()
      this.#receive(response)
    }
    void this.#drain()
  }

  #maySendAgain({ asked, isCanceled }: Creating): boolean {
    asked.isLate ??= this.#auth.startTimeout()
    return !isCanceled && !asked.isLate()
  }

  /** Ends the watches that would not be allowed any more. */
  async #look(): Promise<void> {
    const state = this.#node.auth()
    if (this.#looking || this.#closed || state === null || state.fence === this.#fence) return
    this.#looking = true
    const name = state.enabled ? await this.#auth.nameOf(this.#node, this.#caller, state) : null
    this.#looking = false
    // Those on their way are looked at when they are open.
    if (this.#creating.length === 0 && this.#queue.length === 0) this.#fence = state.fence
    if (!state.enabled || name === null) return
    for (const [watchId, watching] of this.#open) {
      // A token may run out while a watch is open; it is the user that counts.
      const user = watching.user ?? (name.ok ? name.value : '')
      const error = user === '' ? refuse('userNameEmpty').error : this.#problem(state.fence, user, watching)
      if (error !== null) this.#inner.send({ kind: 'cancel', watchId, reason: reasonOf(error) })
    }
  }

  #problem(fence: number, user: string, watching: Watching): KvError | null {
    const state = this.#node.auth()
    // It has changed once more: the next look decides.
    if (state === null || state.fence !== fence) return null
    const rights = this.#auth.rights(state, user)
    // A certificate does not depend on the password.
    const hasLoggedIn = watching.user !== null && this.#caller.token !== ''
    if (rights !== null && hasLoggedIn && rights.user.credentialRevision !== watching.credential)
      return refuse('authTokenInvalid').error
    return decide(rights, watching.requirement)
  }
}
