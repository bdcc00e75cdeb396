/**
 * Exports the zod schemas of all requests and responses of the HTTP API. Their field names are in snake_case, as they
 * appear in the JSON.
 *
 * The routes validate requests with these schemas, the chaos lab and the demo's dashboard validate responses with them,
 * and openapi/ generates the OpenAPI document from them. The schemas depend only on zod.
 *
 * The request schemas reject unknown fields. The response schemas ignore unknown fields, so that later versions can add
 * fields to a response.
 */
export * from './schemas/backup.ts';
export * from './schemas/fields.ts';
export * from './schemas/log.ts';
export * from './schemas/node.ts';
export * from './schemas/requests.ts';
export * from './schemas/state.ts';
