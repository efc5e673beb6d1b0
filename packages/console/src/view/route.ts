import { useEffect, useState } from 'preact/hooks'

/** Where the page is: `#/keys?prefix=a` is the view `keys` with a parameter. */
export interface Route {
  readonly view: string
  readonly query: URLSearchParams
}

export function routeOf(hash: string): Route {
  const [path = '', query = ''] = hash.replace(/^#\/?/, '').split('?', 2)
  return { view: path, query: new URLSearchParams(query) }
}

export function hrefOf(view: string, query: Readonly<Record<string, string>> = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== '')
  return `#/${view}${given.length === 0 ? '' : `?${new URLSearchParams(given)}`}`
}

export function useRoute(): Route {
  const [hash, setHash] = useState(location.hash)
  useEffect(() => {
    const take = (): void => setHash(location.hash)
    addEventListener('hashchange', take)
    return () => removeEventListener('hashchange', take)
  }, [])
  return routeOf(hash)
}
