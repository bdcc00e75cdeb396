/** The query of a URL; parameters without a value are left out. */
export function queryOf(parameters: Readonly<Record<string, string | undefined>>): string {
  for (const [name, value = ''] of Object.entries(parameters))
    if (/\p{Surrogate}/u.test(value)) throw new TypeError(`The ${name} has a lone surrogate.`);
  const given = Object.entries(parameters).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${encodeURIComponent(value)}`,
  );
  return given.length === 0 ? '' : `?${given.join('&')}`;
}
