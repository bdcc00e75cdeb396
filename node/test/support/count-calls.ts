/** Counts the calls of a method during `run`, so that a test can limit work without measuring time. */
export function countCalls<Name extends string>(
  owner: Record<NoInfer<Name>, (...args: never[]) => unknown>,
  name: Name,
  run: () => void,
): number {
  const method = owner[name];
  let calls = 0;
  owner[name] = function (this: unknown, ...args) {
    calls += 1;
    return method.apply(this, args);
  };
  try {
    run();
  } finally {
    owner[name] = method;
  }
  return calls;
}
