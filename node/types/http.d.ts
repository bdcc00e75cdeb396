/** An option of Node 24.12 that our version of @types/node lacks. */
declare module 'http' {
  interface ServerOptions {
    optimizeEmptyRequests?: boolean;
  }
}
