import { accepted, rejected, switchPosition, type Flag, type Parsed } from './flag.js'

interface GateFacts {
  readonly stage: 'alpha' | 'beta'
  /** The flag that switched it before there were gates. */
  readonly flag?: string
  /** Whether this server does what the gate says. */
  readonly works?: true
}

/** Every gate that a release of etcd has. */
const GATES = {
  InitialCorruptCheck: { stage: 'alpha', flag: 'experimental-initial-corrupt-check', works: true },
  CompactHashCheck: { stage: 'alpha', flag: 'experimental-compact-hash-check-enabled', works: true },
  LeaseCheckpoint: { stage: 'alpha', flag: 'experimental-enable-lease-checkpoint' },
  LeaseCheckpointPersist: { stage: 'alpha', flag: 'experimental-enable-lease-checkpoint-persist' },
  StopGRPCServiceOnDefrag: { stage: 'alpha', flag: 'experimental-stop-grpc-service-on-defrag' },
  SetMemberLocalAddr: { stage: 'alpha', flag: 'experimental-set-member-localaddr' },
  PriorityRequest: { stage: 'alpha' },
  TxnModeWriteWithSharedBuffer: { stage: 'beta', flag: 'experimental-txn-mode-write-with-shared-buffer' },
  FastLeaseKeepAlive: { stage: 'beta' },
} as const satisfies Readonly<Record<string, GateFacts>>

export type Gate = keyof typeof GATES
/** The gates that were set; another one is as its own flag says. */
export type FeatureGates = ReadonlyMap<Gate, boolean>

const STAGES = { AllAlpha: 'alpha', AllBeta: 'beta' } as const
const isStage = (name: string): name is keyof typeof STAGES => Object.hasOwn(STAGES, name)
const isGate = (name: string): name is Gate => Object.hasOwn(GATES, name)
const GATE_NAMES = Object.keys(GATES) as Gate[]

/** "A=true,B=false". AllAlpha and AllBeta stand for every gate of their stage that is not named itself. */
function parseGates(given: string): Parsed<FeatureGates> {
  const gates = new Map<Gate, boolean>()
  const stages = new Map<string, boolean>()
  for (const item of given.split(',').filter(part => part.trim() !== '')) {
    const [name = '', ...rest] = item.split('=').map(part => part.trim())
    const isOn = switchPosition(rest.join('='))
    if (!isGate(name) && !isStage(name)) return rejected(`has an unrecognized feature gate: ${name}`)
    if (isOn === null)
      return rejected(`must set ${name} to true or false, such as ${name}=true, not "${item}"`)
    if (isStage(name)) stages.set(STAGES[name], isOn)
    else gates.set(name, isOn)
  }
  for (const name of GATE_NAMES) {
    const isOn = stages.get(GATES[name].stage)
    if (isOn !== undefined && !gates.has(name)) gates.set(name, isOn)
  }
  return accepted(gates)
}

const hasEffect = (name: string): boolean => isStage(name) || (isGate(name) && 'works' in GATES[name])

export const featureGates: Flag<FeatureGates> = {
  kind: 'text',
  argument: 'name=bool,...',
  fallback: '',
  help: 'Feature gates of etcd 3.6: InitialCorruptCheck and CompactHashCheck; others have no effect.',
  parse: parseGates,
  caveat: given => {
    const idle = given
      .split(',')
      .map(item => item.split('=')[0]!.trim())
      .filter(name => name !== '' && !hasEffect(name))
    return idle.length === 0
      ? null
      : `has no effect for ${idle.join(', ')}: this server does not support them`
  },
}

/** The sentence that refuses a gate beside the flag that it replaces; null: there is none. */
export function doubleSwitch(settings: ReadonlyMap<string, string>): string | null {
  const gates = settings.get('feature-gates') ?? ''
  for (const name of GATE_NAMES) {
    const { flag }: GateFacts = GATES[name]
    if (flag !== undefined && settings.has(flag) && new RegExp(`(^|,)\\s*${name}\\s*=`).test(gates))
      return `--${flag} and --feature-gates=${name} are the same setting: use only --feature-gates=${name}=true or =false.`
  }
  return null
}
