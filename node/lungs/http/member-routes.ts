/** All the handlers that answer members over HTTP. */
import type { RequestHandler } from 'express';
import type { SyncRouteOptions } from './options.ts';
import { sealedRoute, type MemberModules } from './seal/sealed-route.ts';
import { syncRoute } from './sync-route.ts';

/** Mount them before every route that members read. */
export function memberRoutes(
  modules: MemberModules,
  options: Partial<SyncRouteOptions> = {},
): readonly RequestHandler[] {
  return [sealedRoute(modules), syncRoute(modules, options)];
}
