/** The node's HTTP API on a free port of the loopback, without a node behind it. */
import { createApp, type AppDependencies, type AppOptions } from '../../node/http/app.ts';
import { HttpServer, type HttpServerOptions, type ServedApp } from '../../node/http/server/server.ts';

type Modules = Pick<AppDependencies, 'api'> & Partial<AppDependencies>;
export type ApiOptions = Partial<AppOptions & HttpServerOptions>;

const ignore = (): void => undefined;

/** A server with its app. It does not listen yet. By default there are no tokens, no metrics and no log. */
export function apiServer(modules: Modules, options: ApiOptions = {}): HttpServer {
  const server = new HttpServer({ host: '127.0.0.1', port: 0, ...options });
  server.attachApp(appFor(server, modules, options));
  return server;
}

/** The app alone, for tests that hand it to the server themselves. */
export function appFor({ admission }: HttpServer, modules: Modules, options: ApiOptions = {}): ServedApp {
  const logger = { error: ignore, warn: ignore, info: ignore, debug: ignore };
  return createApp(
    { admission, logger, renderMetrics: async () => '', ...modules },
    { apiToken: null, ...options },
  );
}
