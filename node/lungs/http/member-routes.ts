/** All the handlers that answer members over HTTP. */
import type { RequestHandler } from 'express';
import { memberMiddleware, type MemberModules } from './member-check.ts';
import type { NonceOptions, SyncRouteOptions } from './options.ts';
import { sealedRoute } from './seal/sealed-route.ts';
import { syncRoute } from './sync-route.ts';

export interface MemberRoutesOptions {
  readonly nonces?: Partial<NonceOptions>;
  readonly sync?: Partial<SyncRouteOptions>;
  /** default false */
  readonly hasOperator?: boolean;
}

/**
 * Mount them before every route that members read.
 *
 * An unencrypted request proves only that its sender has the cluster key. That is not enough where an operator admits
 * members: a revoked node could use the key to impersonate another node.
 */
export function memberRoutes(
  modules: MemberModules,
  { nonces = {}, sync = {}, hasOperator = false }: MemberRoutesOptions = {},
): readonly RequestHandler[] {
  const open = hasOperator ? [] : [memberMiddleware(modules, nonces)];
  return [sealedRoute(modules), ...open, syncRoute(modules, sync)];
}
