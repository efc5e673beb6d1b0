/** The calls of pipe.test.ts over the library, which stays selectable. */
process.env.KVORUM_TEST_FLAGS = '--grpc-transport=grpc-js'
await import('../pipe.test.js')
