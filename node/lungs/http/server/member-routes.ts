/** All the handlers that answer members over HTTP. */
import type { RequestHandler } from 'express';
import type { SyncRouteOptions } from '../options.ts';
import { noiseMiddleware, type MemberModules } from './noise-middleware.ts';
import { syncRoute } from './sync-route.ts';

/** Mount them before every route that members read. */
export function memberRoutes(
  modules: MemberModules,
  options: Partial<SyncRouteOptions> = {},
): readonly RequestHandler[] {
  return [noiseMiddleware(modules), syncRoute(modules, options)];
}
