import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse, stringify } from 'yaml'

/**
 * The alert rules and the dashboard that etcd's users have. They are etcd's, and not part of this repository:
 * KVORUM_TEST_ETCD_MIXIN names the folder where they are. See docs/testing.md.
 */
const FOLDER = process.env['KVORUM_TEST_ETCD_MIXIN'] ?? ''
const ALERTS = join(FOLDER, 'alerts.json')
const DASHBOARD = join(FOLDER, 'dashboard.json')

export const skipWithoutMixin =
  FOLDER === ''
    ? 'KVORUM_TEST_ETCD_MIXIN names no folder with alerts.json and dashboard.json of etcd'
    : [ALERTS, DASHBOARD].every(existsSync)
      ? false
      : `${FOLDER} has no alerts.json and dashboard.json`

export interface Rule {
  readonly alert: string
  readonly expr: string
  readonly annotations: Readonly<Record<string, string>>
}

interface RuleFile {
  readonly groups: readonly { readonly name: string; readonly rules: readonly Rule[] }[]
}

const ruleFile = (): RuleFile => parse(readFileSync(ALERTS, 'utf8')) as RuleFile

export const rules = (): readonly Rule[] => ruleFile().groups.flatMap(group => group.rules)

/** The same rules, but what is true fires at once: they wait for up to 20 minutes. Returns the file. */
export function hastyRules(directory: string): string {
  const groups = ruleFile().groups.map(group => ({
    ...group,
    rules: group.rules.map(rule => ({ ...rule, for: '0s' })),
  }))
  const file = join(directory, 'etcd-alerts.yml')
  writeFileSync(file, stringify({ groups }))
  return file
}

export interface Panel {
  readonly title: string
  readonly targets: readonly { readonly expr: string }[]
}

/** Newer dashboards list their panels, older ones have them in rows. */
export function panels(): readonly Panel[] {
  const { panels = [], rows = [] } = JSON.parse(readFileSync(DASHBOARD, 'utf8')) as {
    readonly panels?: readonly Panel[]
    readonly rows?: readonly { readonly panels: readonly Panel[] }[]
  }
  return [...panels, ...rows.flatMap(row => row.panels)]
}

const GROUPING = /\b(?:by|without)\s*\(([^)]*)\)/g

/** The metrics that an expression reads, each with the labels by which it chooses. */
export const selectorsOf = (expr: string): readonly string[] =>
  expr.replace(GROUPING, '').match(/\b(?:up|(?:etcd|grpc|process)_\w+)\b(?:\{[^}]*\})?/g) ?? []

/** The labels by which a rule groups, and those that its texts name. */
export const labelsOf = ({ expr, annotations }: Rule): readonly string[] => [
  ...[...expr.matchAll(GROUPING)].flatMap(([, labels = '']) => labels.split(',').map(label => label.trim())),
  ...[
    ...Object.values(annotations)
      .join()
      .matchAll(/\$labels\.(\w+)/g),
  ].map(([, label = '']) => label),
]
