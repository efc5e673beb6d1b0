import { settings } from '../data/settings.js'
import { useStore } from './hooks.js'

/** Whether this console offers to change anything. What a user may change, the server decides. */
export const useMayChange = (): boolean => useStore(settings)?.mode === 'read-write'
