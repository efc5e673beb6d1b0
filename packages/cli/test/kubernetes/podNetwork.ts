import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'

const SUBNET = '10.77.0'

const ip = (...args: readonly string[]): void => void execFileSync('ip', args, { stdio: 'pipe' })

/** A network namespace with an address of its own, as every pod has. */
export interface PodPlace {
  readonly namespace: string
  readonly address: string
}

/**
 * Network namespaces that reach each other over a switch, which is in one of them. Nothing of it is in the network of the
 * machine. Names are looked up in a file that all of them have for /etc/hosts.
 */
export class PodNetwork {
  /** Where the switch is, and with it whoever is no pod. */
  readonly hub: string
  readonly hostsFile: string
  readonly #places = new Set<string>()
  #given = 1

  constructor(hostsFile: string) {
    this.hub = `kvorum-${process.pid}`
    this.hostsFile = hostsFile
    writeFileSync(hostsFile, '127.0.0.1 localhost\n')
    ip('netns', 'add', this.hub)
    ip('-n', this.hub, 'link', 'set', 'lo', 'up')
    ip('-n', this.hub, 'link', 'add', 'pods', 'type', 'bridge')
    ip('-n', this.hub, 'addr', 'add', `${SUBNET}.1/24`, 'dev', 'pods')
    ip('-n', this.hub, 'link', 'set', 'pods', 'up')
  }

  /** No address is given twice. */
  open(): PodPlace {
    const at = ++this.#given
    const namespace = `${this.hub}-${at}`
    const address = `${SUBNET}.${at}`
    ip('netns', 'add', namespace)
    this.#places.add(namespace)
    const link = `pod${at}`
    ip('-n', this.hub, 'link', 'add', link, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace)
    ip('-n', this.hub, 'link', 'set', link, 'master', 'pods', 'up')
    ip('-n', namespace, 'link', 'set', 'lo', 'up')
    ip('-n', namespace, 'addr', 'add', `${address}/24`, 'dev', 'eth0')
    ip('-n', namespace, 'link', 'set', 'eth0', 'up')
    return { namespace, address }
  }

  close(namespace: string): void {
    if (this.#places.delete(namespace)) ip('netns', 'del', namespace)
  }

  /** The names and their addresses, from now on. */
  name(hosts: readonly (readonly [address: string, name: string])[]): void {
    const lines = hosts.map(([address, name]) => `${address} ${name}\n`)
    writeFileSync(this.hostsFile, `127.0.0.1 localhost\n${lines.join('')}`)
  }

  end(): void {
    for (const namespace of [...this.#places]) this.close(namespace)
    ip('netns', 'del', this.hub)
  }
}
