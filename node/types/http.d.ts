/** Declares an option of the HTTP server that Node.js 24.12 added, and that our version of `@types/node` lacks. */
declare module 'http' {
  interface ServerOptions {
    optimizeEmptyRequests?: boolean;
  }
}
