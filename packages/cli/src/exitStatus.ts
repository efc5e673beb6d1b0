/** Statuses of the process: those of etcdctl, for scripts that look at them. */
export const DONE = 0
/** It has no status yet, because it goes on running. */
export const GOES_ON = -1
/** A request failed, or a flag is none. */
export const FAILED = 1
/** No server took who asks, or the lease that was to be renewed once. */
export const NOT_LET_IN = 2
/** What was read from the standard input makes no sense, or what is stored is in the way. */
export const BAD_INPUT = 3
/** A flag has a value that there is not. */
export const BAD_VALUE = 4
/** A snapshot or a watch was cut short. */
export const INTERRUPTED = 5
/** Arguments are missing, too many, or do not go together. */
export const MISUSED = 128
/** A command or script of the shell was stopped by a signal; what shells report for Ctrl-C. */
export const STOPPED = 130
