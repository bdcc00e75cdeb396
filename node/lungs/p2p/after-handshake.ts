/** A hook for connections that Noise has just secured, in both directions. */
import type { MakeEncrypter } from './types.ts';

type Secured = Awaited<ReturnType<ReturnType<MakeEncrypter>['secureInbound']>>;

/** @param inspect runs before libp2p uses the connection; an error fails the handshake */
export function afterHandshake(make: MakeEncrypter, inspect: (secured: Secured) => void): MakeEncrypter {
  return (components) => {
    const encrypter = make(components);
    for (const method of ['secureInbound', 'secureOutbound'] as const) {
      const secure = encrypter[method].bind(encrypter);
      encrypter[method] = async (connection, options) => {
        const secured = await secure(connection, options);
        inspect(secured);
        return secured;
      };
    }
    return encrypter;
  };
}
