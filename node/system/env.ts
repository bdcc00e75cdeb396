/** Defines the type of the environment variables, from which the settings and the proxies are read. */

/** Variables by name, as in `process.env`. */
export type Env = Readonly<Record<string, string | undefined>>;
