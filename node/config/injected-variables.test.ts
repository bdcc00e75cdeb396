import { removeInjectedVariables } from './injected-variables.ts';

describe('a variable of a container engine', () => {
  it.each([
    ['a service called aethel', 'AETHEL_SERVICE_HOST', '10.0.0.1'],
    ['its ports', 'AETHEL_SERVICE_PORT', '8000'],
    ['a port with a name', 'AETHEL_SERVICE_PORT_HTTP', '8000'],
    ['a link', 'AETHEL_PORT', 'tcp://10.0.0.1:8000'],
    ['a port of it', 'AETHEL_PORT_8000_TCP', 'tcp://10.0.0.1:8000'],
    ['its protocol', 'AETHEL_PORT_8000_TCP_PROTO', 'tcp'],
    ['its number', 'AETHEL_PORT_9000_UDP_PORT', '9000'],
    ['its address', 'AETHEL_PORT_8000_TCP_ADDR', '10.0.0.1'],
    ['a service called aethel-node', 'AETHEL_NODE_PORT', 'tcp://10.0.0.1:8000'],
    ['its host', 'AETHEL_NODE_SERVICE_HOST', '10.0.0.1'],
    ['a service whose port is a setting', 'AETHEL_HTTP_PORT', 'tcp://10.0.0.1:8000'],
    ['a range of a link', 'AETHEL_PORT_8000_TCP_START', 'tcp://10.0.0.1:8000'],
    ['the name of a link', 'AETHEL_NODE_NAME', '/consumer/aethel-node'],
  ])('is ignored: %s', (_what, name, value) => {
    const { env, injectedNames } = removeInjectedVariables({ [name]: value, PATH: '/bin' });
    expect([env, injectedNames]).toEqual([{ PATH: '/bin' }, [name]]);
  });

  it('is ignored when a link copies the environment of another container', () => {
    const env = { AETHEL_DB_NAME: '/web/aethel-db', AETHEL_DB_ENV_PATH: '/bin', AETHEL_DB_ENV_X: '1' };
    expect(removeInjectedVariables(env).injectedNames).toEqual([
      'AETHEL_DB_ENV_PATH',
      'AETHEL_DB_ENV_X',
      'AETHEL_DB_NAME',
    ]);
  });

  it('replaces no cluster name, even beside a link called aethel-cluster', () => {
    const beside = (name: string): string | undefined =>
      removeInjectedVariables({ AETHEL_CLUSTER_NAME: name, AETHEL_CLUSTER_PORT: 'tcp://10.0.0.1:80' }).env[
        'AETHEL_CLUSTER_NAME'
      ];
    expect([beside('/eu/prod'), beside('/web/aethel-cluster')]).toEqual(['/eu/prod', undefined]);
  });

  it.each([
    ['AETHEL_HTTP_PORT', '8000'],
    ['AETHEL_PORT', '8000'],
    ['AETHEL_NODE_NAME', 'node-1'],
    ['AETHEL_NODE_NAME', '/eu/node-1'],
    ['AETHEL_CLUSTER_NAME', '/eu/prod'],
    ['AETHEL_CLUSTER_NAME', '/eu/aethel-cluster'],
    ['AETHEL_ENV_FILE', '.env.nodeA'],
    ['AETHEL_SERVICE', 'x'],
  ])('cannot be %s=%s', (name, value) => {
    expect(removeInjectedVariables({ [name]: value }).injectedNames).toEqual([]);
  });
});
