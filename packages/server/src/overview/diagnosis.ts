import type {
  ClusterReport,
  DiskRoomLeft,
  Finding,
  MemberOverview,
  MemberReport,
  QuotaUse,
  ShardOverview,
  ShardPlan,
} from '@kvorum/model'
import { missingReplicas, orphanedShards } from './replicas.js'
import { oneZoneShards, shardsText } from './zones.js'

/** The cluster as its members tell it, and what this member knows beside that. */
export interface Facts extends Omit<ClusterReport, 'findings'> {
  /** Null: not known here. */
  readonly plan: ShardPlan | null
  /** Unplanned changes of leader that this member has seen in the last quarter of an hour, in the group that had most. */
  readonly elections: number
  /** The members that vote in the meta group. Absent or empty: not known here. */
  readonly metaVoters?: readonly string[]
  /** Of each shard that is being moved: the members that held it before. */
  readonly movingFrom?: ReadonlyMap<number, readonly string[]>
}

type Told = MemberOverview & { readonly report: MemberReport }
type About = Omit<Finding, 'member'>

const SLOW_WRITE_MS = 200
const LATE_LOOP_MS = 100
const BUSY_CPU = 0.9
const LAG_ENTRIES = 10_000
const FULL = 0.8
const FREE_DISK = 0.1
const CLOCK_MS = 1_500
const ELECTIONS_MANY = 5
const CERTIFICATE_DAYS = 14
const DAY_MS = 86_400_000

/** Joins what the members tell into causes, each with what helps. */
export function diagnose(facts: Facts): Finding[] {
  const told = facts.members.filter((member): member is Told => member.report !== null)
  const isQuotaFull = facts.alarms.some(({ alarm }) => alarm === 'NOSPACE')
  const findings = [
    ...facts.members.flatMap(member => about(member, silent(member, facts))),
    ...told.flatMap(member =>
      about(member, [
        ...ownTroubles(member.report, Date.parse(facts.time)),
        // Once writes are refused, that is what there is to say.
        ...(isQuotaFull ? [] : shortOfQuota(member.report)),
      ]),
    ),
    ...brokenLinks(told, facts),
    ...about(null, clusterTroubles(facts)),
    ...about(null, orphanedShards(facts, facts.movingFrom)),
    ...about(null, missingReplicas(facts, facts.plan?.replicas ?? 0, facts.movingFrom)),
    ...about(null, oneZoneShards(facts)),
  ]
  return findings.sort((a, b) => RANKS[a.severity] - RANKS[b.severity])
}

const RANKS = { critical: 0, warning: 1 } as const

export const nameOf = ({ name, id }: Pick<MemberOverview, 'name' | 'id'>): string => (name === '' ? id : name)

const about = (member: MemberOverview | null, found: readonly About[]): Finding[] =>
  found.map(each => ({ member: member === null ? '' : nameOf(member), ...each }))

/** The member that gathers the reports has no connection to it, but another member has. */
function isBehindBrokenLink({ id }: MemberOverview, { members, answeredBy }: Facts): boolean {
  const isConnected = ({ report }: MemberOverview): boolean | undefined =>
    report?.peers.find(peer => peer.id === id)?.isConnected
  return (
    members.some(each => each.id === answeredBy && isConnected(each) === false) && members.some(isConnected)
  )
}

/** Not every member that runs sends a report. */
const isRunning = (member: MemberOverview, facts: Facts): boolean =>
  member.report !== null || member.isOlder === true || isBehindBrokenLink(member, facts)

/** It was added, and has no name until its first start. Its replicas get a vote only once they have the data. */
const isUnstarted = (member: MemberOverview, facts: Facts): boolean =>
  member.name === '' && !isRunning(member, facts) && facts.metaVoters?.includes(member.id) !== true

const isLed = (id: number, { members }: Facts): boolean =>
  members.some(({ report }) => report?.replicas.some(({ shard, isLeader }) => shard === id && isLeader))

interface Spares {
  readonly ofCluster: number
  readonly spareOfShard: (shard: ShardOverview) => number
}

/** How many more voters may be lost. Negative: a majority is lost already. */
function sparesIn(facts: Facts): Spares {
  const { members, metaVoters = [] } = facts
  const unstarted = members.filter(member => isUnstarted(member, facts)).map(({ id }) => id)
  const voters = members.filter(({ isLearner }) => !isLearner)
  const running = new Set(voters.filter(voter => isRunning(voter, facts)).map(({ id }) => id))
  const spareOf = (ids: readonly string[]): number => {
    const voting = ids.filter(id => !unstarted.includes(id))
    return voting.filter(id => running.has(id)).length - Math.floor(voting.length / 2) - 1
  }
  const spareOfShard = ({ id, replicas }: ShardOverview): number => {
    const from = facts.movingFrom?.get(id) ?? []
    if (from.length === 0) return spareOf(replicas)
    // Either the old or the new replicas vote. If the shard has a leader, those that do have a majority.
    const least = Math.min(spareOf(from), spareOf(replicas))
    return isLed(id, facts) ? Math.max(0, least) : least
  }
  return { ofCluster: spareOf(metaVoters.length > 0 ? metaVoters : voters.map(({ id }) => id)), spareOfShard }
}

/** The shards, with a mark on those that have no majority. */
export function markedShards(facts: Facts): ShardOverview[] {
  const { spareOfShard } = sparesIn(facts)
  return facts.shards.map(shard =>
    shard.leader === '' && spareOfShard(shard) < 0 ? { ...shard, isWithoutMajority: true } : shard,
  )
}

/** The fewest voters that any group can spare, and what that means. */
function margin(facts: Facts): { readonly spare: number; readonly text: string } {
  const { shards } = facts
  const { ofCluster, spareOfShard } = sparesIn(facts)
  if (ofCluster < 0) return { spare: ofCluster, text: 'Without a majority, nothing can be written' }
  const spare = shards.reduce((least, shard) => Math.min(least, spareOfShard(shard)), ofCluster)
  const stopped = shards.filter(shard => spareOfShard(shard) < 0).map(({ id }) => id)
  return {
    spare,
    text:
      spare < 0
        ? `Without a majority of the replicas, ${shardsText(stopped)} cannot be written`
        : `The cluster survives the loss of ${spare === 0 ? 'no other member' : `${spare} more`}`,
  }
}

/** Wrong certificates, flags or firewall rules look the same from here as a process that is down. */
const IF_RUNNING = '(if it is running, check its log and the network)'

/** Members get their names through the log, so none has one until the cluster has had a leader. */
const awaitsFirstStart = ({ members }: Facts): boolean => members.every(({ name }) => name === '')

function silent(member: MemberOverview, facts: Facts): About[] {
  if (isRunning(member, facts)) return []
  if (awaitsFirstStart(facts))
    return [
      {
        code: 'memberSilent',
        severity: 'critical',
        text: `It does not answer at ${member.peerUrls.join(', ')}: ${member.silence}. The cluster is waiting for its first start.`,
        next: 'Start it. If it is running, check its log, the network, and that all members have the same --initial-cluster and --initial-cluster-token',
      },
    ]
  if (isUnstarted(member, facts))
    return warning(
      'memberSilent',
      'It was added to the cluster, but has not started yet.',
      `Start it ${IF_RUNNING}, or remove it: kvorum member remove ${member.id}`,
    )
  if (member.isLearner)
    return warning(
      'memberSilent',
      `It does not answer: ${member.silence}. It is a learner, so it does not count towards a majority.`,
      `Start it again ${IF_RUNNING}, or remove it: kvorum member remove ${member.id}`,
    )
  const { spare, text: rest } = margin(facts)
  return [
    {
      code: 'memberSilent',
      severity: spare <= 0 ? 'critical' : 'warning',
      text: `It does not answer: ${member.silence}. ${rest}.`,
      next:
        spare < 0
          ? `Start it again ${IF_RUNNING}. If too many disks are lost to get a majority back: kvorum recover --help`
          : `Start it again ${IF_RUNNING}. If its disk is lost: kvorum member replace ${nameOf(member)}`,
    },
  ]
}

function ownTroubles(report: MemberReport, now: number): About[] {
  return [
    ...slowDisk(report),
    ...recentDamage(report),
    ...lateLoop(report),
    ...shortOfDisk(report),
    ...lagging(report),
    ...wrongClock(report, now),
    ...oldCertificate(report, now),
    ...failedBackup(report),
    ...degradedBackup(report),
    ...slowWatchers(report),
    ...notReady(report),
  ]
}

const warning = (code: string, text: string, next: string, subject?: string): About[] => [
  { code, severity: 'warning', text, next, ...(subject === undefined ? {} : { subject }) },
]

function slowDisk({ diskWriteMs, slowness }: MemberReport): About[] {
  if (diskWriteMs < SLOW_WRITE_MS && slowness !== 'disk') return []
  return warning(
    'slowDisk',
    diskWriteMs < SLOW_WRITE_MS
      ? 'Its disk was slow recently, so it is not acting as a leader for now.'
      : `Its disk is slow: writes to the log take up to ${Math.round(diskWriteMs)} ms.`,
    'Check what else is using the disk (iostat -x 1), or move the log to a faster one: --wal-dir',
  )
}

function recentDamage({ lastDamage, time, isReady }: MemberReport): About[] {
  if (!lastDamage || Date.parse(time) - Date.parse(lastDamage) > DAY_MS) return []
  return warning(
    'diskDamaged',
    `It found damaged data on its disk at ${lastDamage}${isReady ? ', and has repaired it' : ''}.`,
    'Check the disk (dmesg, smartctl -a), and the rest of the data: kvorum check',
  )
}

function lateLoop({ eventLoopDelayMs, slowness, cpu }: MemberReport): About[] {
  if (eventLoopDelayMs < LATE_LOOP_MS && slowness !== 'event loop') return []
  const why = cpu >= BUSY_CPU ? 'it is using a full CPU core' : 'the machine is short of CPU or memory'
  return warning(
    'eventLoopLate',
    `Its event loop is delayed by up to ${eventLoopDelayMs} ms: ${why}.`,
    'Check what else is running on the machine (top), or spread the load: kvorum shard list',
  )
}

const FREE_SPACE = 'Free some space: df -h, du -xh'

/** What a disk without room means for the cluster. */
const WITHOUT_ROOM: Readonly<Partial<Record<DiskRoomLeft, string>>> = {
  low: 'Its disk is nearly full: as a leader, it refuses writes that need space.',
  full: 'Its disk is full: it acknowledges no writes.',
  behind:
    'Its disk is full: it acknowledges no writes, and its linearizable reads wait until there is space.',
}

function shortOfDisk({ diskRoom, diskFreeBytes, diskTotalBytes }: MemberReport): About[] {
  const text = WITHOUT_ROOM[diskRoom]
  if (text !== undefined) return [{ code: 'diskFull', severity: 'critical', text, next: FREE_SPACE }]
  if (diskTotalBytes === 0 || diskFreeBytes >= FREE_DISK * diskTotalBytes) return []
  const percent = Math.floor((100 * diskFreeBytes) / diskTotalBytes)
  return warning(
    'diskLow',
    percent === 0 ? 'Less than 1 % of its disk is free.' : `Only ${percent} % of its disk is free.`,
    FREE_SPACE,
  )
}

/** Deleted keys count towards the quota until their history is compacted. */
const FREE_QUOTA =
  'Delete keys that you do not need and compact (kvorum compact <revision>), or raise --quota-backend-bytes on all members'

function shortOfQuota({ dataBytes, quotaBytes }: MemberReport): About[] {
  if (quotaBytes === 0 || dataBytes < FULL * quotaBytes) return []
  return warning(
    'quotaLow',
    `Its data takes ${Math.round((100 * dataBytes) / quotaBytes)} % of the quota. When it is full, writes are refused.`,
    FREE_QUOTA,
  )
}

function lagging({ replicas }: MemberReport): About[] {
  const worst = replicas.reduce((most, each) => (each.lag > most.lag ? each : most), replicas[0]!)
  if (worst === undefined || worst.lag < LAG_ENTRIES) return []
  return warning(
    'replicaLags',
    `Its replica of shard ${worst.shard} is ${worst.lag} entries behind.`,
    'It will catch up if its disk and CPU are fast enough: kvorum status --watch',
  )
}

function wrongClock({ time }: MemberReport, now: number): About[] {
  const offMs = Date.parse(time) - now
  if (Math.abs(offMs) < CLOCK_MS) return []
  return warning(
    'clockDiffers',
    `Its clock is ${(Math.abs(offMs) / 1000).toFixed(1)} s ${offMs > 0 ? 'ahead' : 'behind'}. Data is safe, but log timestamps and certificate checks may be wrong.`,
    'Set up time synchronisation: timedatectl',
  )
}

function oldCertificate({ certificatesEnd }: MemberReport, now: number): About[] {
  if (certificatesEnd === null) return []
  const days = Math.floor((Date.parse(certificatesEnd) - now) / DAY_MS)
  if (days >= CERTIFICATE_DAYS) return []
  const left = days === 0 ? 'less than a day' : days === 1 ? '1 day' : `${days} days`
  return [
    {
      code: 'certificateEnds',
      severity: days < 1 ? 'critical' : 'warning',
      text: days < 0 ? 'One of its certificates has expired.' : `One of its certificates expires in ${left}.`,
      next: 'Replace the file; the member reloads it automatically',
    },
  ]
}

function failedBackup({ backupFailure }: MemberReport): About[] {
  if (!backupFailure) return []
  return warning(
    'backupFailed',
    `Its last backup failed: ${backupFailure.replace(/\.$/, '')}.`,
    'Fix the cause, and check the directories in --backup-dirs. The member tries again within a minute',
  )
}

function degradedBackup({ backupFailure, backupLeftOut }: MemberReport): About[] {
  if (backupFailure || !backupLeftOut) return []
  return warning(
    'backupDegraded',
    `Its last backup succeeded, but not in all directories: ${backupLeftOut.replace(/\.$/, '')}.`,
    'Fix that directory, and rebuild its files: kvorum backup verify --repair. This warning ends with the next backup',
  )
}

function slowWatchers(report: MemberReport): About[] {
  if (report.slowWatchers === 0) return []
  return warning(
    'watchersSlow',
    `Some of its watchers are behind: ${report.slowWatchers} of ${report.watchers}.`,
    'Their clients read too slowly, or started at an old revision. Check how they handle each event',
  )
}

/** One of the problems is the disk without room, which has a finding of its own. */
const notReady = ({ isReady, problems, diskRoom }: MemberReport): About[] =>
  isReady || (diskRoom === 'behind' && problems.length === 1)
    ? []
    : [
        {
          code: 'notReady',
          severity: 'critical',
          text: `It is not ready: ${problems.join('; ') || 'the reason is not known'}.`,
          next: 'See its log for details: kvorum events',
        },
      ]

/** Pairs of members that both run, and do not reach each other. */
const brokenLinks = (told: readonly Told[], facts: Facts): Finding[] =>
  told.flatMap(member =>
    member.report.peers.flatMap(({ id, isConnected }) => {
      const other = facts.members.find(each => each.id === id)
      if (isConnected || other === undefined || !isRunning(other, facts)) return []
      return about(
        member,
        warning(
          'linkBroken',
          `It cannot reach ${nameOf(other)}, although other members can.`,
          `Check the network and firewalls from it to ${other.peerUrls.join(', ')}`,
          nameOf(other),
        ),
      )
    }),
  )

const adviceOnCorrupt = ([first, ...others]: readonly string[]): string =>
  others.length === 0
    ? `Keep its data directory, and replace it: kvorum member replace ${first}`
    : `Keep their data directories, and replace them one at a time: kvorum member replace ${first}`

function clusterTroubles({ alarms, elections, plan, members }: Facts): About[] {
  const raised = (alarm: string): string[] =>
    alarms
      .filter(each => each.alarm === alarm)
      .map(({ member }) => nameOf(members.find(({ id }) => id === member) ?? { name: '', id: member }))
  const [full, corrupt] = [raised('NOSPACE'), raised('CORRUPT')]
  const hot = (plan?.steps ?? []).flatMap(step =>
    step.kind === 'split' && step.reason === 'requestsMany' ? [step.group] : [],
  )
  return [
    ...(full.length === 0
      ? []
      : [
          {
            code: 'quotaFull',
            severity: 'critical' as const,
            text: `Writes are refused: ${full.join(', ')} reached the quota.`,
            next: `${FREE_QUOTA}. Then: kvorum alarm disarm`,
          },
        ]),
    ...(corrupt.length === 0
      ? []
      : [
          {
            code: 'dataDiffers',
            severity: 'critical' as const,
            text: `The data of ${corrupt.join(', ')} differs from that of the others.`,
            next: adviceOnCorrupt(corrupt),
          },
        ]),
    ...(elections < ELECTIONS_MANY
      ? []
      : warning(
          'leaderChanges',
          `The leader has changed ${elections} times in 15 minutes.`,
          'Connections are dropping, or the network, a disk or a CPU is too slow for --election-timeout: kvorum events',
        )),
    ...fullQuotas(members),
    ...sharedNames(members),
    ...hot.flatMap(shard =>
      warning(
        'shardHot',
        `Shard ${shard} has far more requests than the others.`,
        'Split it: kvorum shard plan names the key, kvorum shard split does it',
        String(shard),
      ),
    ),
  ]
}

/** Reports, events and commands name members, so they are ambiguous until this is fixed. */
function sharedNames(members: readonly MemberOverview[]): About[] {
  const names = new Set(members.map(({ name }) => name).filter(name => name !== ''))
  return [...names].flatMap(name => {
    const same = members.filter(member => member.name === name)
    if (same.length === 1) return []
    return warning(
      'nameShared',
      `The members at ${same.map(({ peerUrls }) => peerUrls[0]).join(' and ')} have the same name, ${name}.`,
      'Give each member its own --name, and restart it. Set --data-dir first: its default depends on the name',
      name,
    )
  })
}

/** Members count for themselves, and nearly alike: one finding for each quota, by who knows it fullest. */
function fullQuotas(members: readonly MemberOverview[]): About[] {
  const fullest = new Map<string, QuotaUse>()
  for (const use of members.flatMap(({ report }) => report?.quotas ?? [])) {
    const known = fullest.get(`${use.quota} ${use.unit}`)
    if (known === undefined || shareOf(use) > shareOf(known)) fullest.set(`${use.quota} ${use.unit}`, use)
  }
  return [...fullest.values()]
    .filter(use => shareOf(use) >= FULL)
    .flatMap(use =>
      warning(
        'keyQuotaLow',
        `The quota ${use.quota} has used ${Math.round(100 * shareOf(use))} % of its ${use.unit}. When it is full, writes to it are refused.`,
        'Delete keys there, or raise it in --quotas on all members',
        `${use.quota} ${use.unit}`,
      ),
    )
}

const shareOf = ({ used, limit }: QuotaUse): number => used / limit
