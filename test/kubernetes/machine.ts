/**
 * A Kubernetes cluster of one machine: API server, controllers, scheduler, kubelet, kube-proxy, CoreDNS and containerd.
 * It takes over the network that it finds, so it runs in the sandbox only.
 */
import assert from 'node:assert';
import { networkInterfaces } from 'node:os';
import path from 'node:path';
import project from '../../package.json' with { type: 'json' };
import { run } from '../../chaos/test/support/docker.ts';
import { startApiServer, type ApiServer } from './api-server.ts';
import type { Daemons } from './daemons.ts';
import { NEWEST, serverProgram, TOOLS } from './tools.ts';

/** names of the two images in IMAGES */
export const NODE_COPY = 'aethel/kubernetes:node';
export const PAUSE_IMAGE = 'aethel/kubernetes:pause';
export const ZONE = 'zone-a';
/** in the directory of the daemons */
export const IMAGES = 'images.tar';
export const CONTAINERD_STATE = 'containerd-state';

const MACHINE = 'machine';
const BRIDGE = 'pods';
const ADDRESS = '10.244.0.1';
const SUBNET = '10.244.0.0/24';
const VOLUMES = 5;

type Ctr = (...args: readonly string[]) => Promise<string>;

export async function startMachine(daemons: Daemons): Promise<ApiServer & { readonly ctr: Ctr }> {
  assert.deepEqual(Object.keys(networkInterfaces()), ['lo'], 'the cluster needs a network of its own');
  for (const line of [
    `link add ${BRIDGE} type bridge`,
    // Otherwise the bridge takes the lowest address of its ports, and changes it when that pod goes.
    `link set ${BRIDGE} address 02:00:00:00:00:01 up`,
    `address add ${ADDRESS}/24 dev ${BRIDGE}`,
    `route add default dev ${BRIDGE}`,
  ])
    await run('ip', line.split(' '));
  const socket = daemons.at('containerd.sock');
  const [api, ctr] = await Promise.all([
    startApiServer(daemons, NEWEST, {
      'feature-gates': 'PodTopologyLabelsAdmission=true',
      'kubelet-preferred-address-types': 'InternalIP',
    }),
    startContainerd(daemons, socket),
  ]);
  await ctr('images', 'import', daemons.at(IMAGES));
  await ctr('images', 'tag', `docker.io/${NODE_COPY}`, `docker.io/aethel/node:${project.version}`);
  const { kubeconfig } = api;
  for (const name of ['kube-controller-manager', 'kube-scheduler'])
    daemons.start(serverProgram(name), { kubeconfig, 'leader-elect': false, 'secure-port': 0 });
  startKubelet(daemons, kubeconfig, socket);
  daemons.start(serverProgram('kube-proxy'), {
    kubeconfig,
    'hostname-override': MACHINE,
    // The size of that table is the whole machine's.
    'conntrack-max-per-core': 0,
  });
  const zone = `cluster.local {\n bind ${ADDRESS}\n kubernetes {\n kubeconfig ${kubeconfig} test\n }\n}\n`;
  daemons.start(TOOLS.coredns(), { conf: daemons.write('Corefile', zone) });
  await addVolumes(daemons, api);
  await daemons.until('the machine is ready', async () =>
    / Ready /.test(await api.kubectl(['get', 'nodes'])),
  );
  return { ...api, ctr };
}

async function startContainerd(daemons: Daemons, socket: string): Promise<Ctr> {
  const ipam = { type: 'host-local', subnet: SUBNET, routes: [{ dst: '0.0.0.0/0' }] };
  const plugins = [{ type: 'bridge', bridge: BRIDGE, isGateway: true, ipam }];
  const network = daemons.write('cni/pods.conflist', { cniVersion: '0.4.0', name: 'pods', plugins });
  const config = `version = 2
root = "${daemons.at('containerd')}"
state = "${daemons.at(CONTAINERD_STATE)}"
disabled_plugins = ["io.containerd.internal.v1.opt"]
grpc.address = "${socket}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${PAUSE_IMAGE}"
restrict_oom_score_adj = true
cni = { bin_dir = "${TOOLS.cniPlugins()}", conf_dir = "${path.dirname(network)}" }
`;
  daemons.start('containerd', { config: daemons.write('containerd.toml', config) });
  const ctr: Ctr = (...args) => run('ctr', ['--address', socket, '--namespace', 'k8s.io', ...args]);
  await daemons.until('containerd answers', async () => (await ctr('version')).includes('Server'));
  return ctr;
}

function startKubelet(daemons: Daemons, kubeconfig: string, socket: string): void {
  const config = daemons.write('kubelet.json', {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: `unix://${socket}`,
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    clusterDNS: [ADDRESS],
    clusterDomain: 'cluster.local',
    resolvConf: '',
    // How soon pods see a changed Secret; a minute by default.
    syncFrequency: '3s',
    // The rest keeps the kubelet from managing a machine that is not its own.
    cgroupsPerQOS: false,
    enforceNodeAllocatable: [],
    failSwapOn: false,
    oomScoreAdj: 0,
    evictionHard: { 'memory.available': '1Mi' },
    imageGCHighThresholdPercent: 100,
  });
  daemons.start(serverProgram('kubelet'), {
    kubeconfig,
    config,
    'root-dir': daemons.at('kubelet'),
    'hostname-override': MACHINE,
    'node-ip': ADDRESS,
    'node-labels': `topology.kubernetes.io/zone=${ZONE}`,
  });
}

/** Like new disks, they belong to root and have a lost+found. */
async function addVolumes(daemons: Daemons, { kubectl }: ApiServer): Promise<void> {
  const here = { key: 'kubernetes.io/hostname', operator: 'In', values: [MACHINE] };
  const volumes = Array.from({ length: VOLUMES }, (_, i) => {
    const name = `disk-${i}`;
    daemons.write(`${name}/lost+found/#12`, '');
    const spec = {
      capacity: { storage: '10Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path: daemons.at(name) },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [here] }] } },
    };
    return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec };
  });
  await kubectl(['create'], volumes);
}
