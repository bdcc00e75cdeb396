/**
 * The HTTP contract as schemas, in the snake_case of the wire. The routes check requests with them, the chaos lab and
 * the dashboard check answers, and openapi/ makes the OpenAPI document from them. They need nothing but zod.
 *
 * Requests are strict, and answers may grow: readers ignore fields they don't know.
 */
export * from './schemas/fields.ts';
export * from './schemas/log.ts';
export * from './schemas/node.ts';
export * from './schemas/requests.ts';
export * from './schemas/state.ts';
