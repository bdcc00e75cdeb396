/** The programs of Kubernetes that these tests run, and their versions. */
import { condaFile } from '../../chaos/test/support/conda.ts';

/** The last three minor versions that conda-forge had in December 2026, newest first. */
export const VERSIONS = ['1.34.3', '1.33.4', '1.32.3'] as const;
export type Version = (typeof VERSIONS)[number];
export const [NEWEST] = VERSIONS;

export const TOOLS = {
  helm: () => condaFile('kubernetes-helm=4.2.0', 'bin/helm'),
  kubectl: () => condaFile(`kubernetes-client=${NEWEST}`, 'bin/kubectl'),
  etcd: () => condaFile('etcd=3.4.16', 'bin/etcd'),
  coredns: () => condaFile('coredns=1.8.4', 'bin/coredns'),
  cniPlugins: () => condaFile('cni-plugins=1.3.0', 'lib/cni'),
} as const;

/** @param name `kube-apiserver`, `kubelet`, … */
export function serverProgram(name: string, version: Version = NEWEST): string {
  return condaFile(`kubernetes-server=${version}`, `bin/${name}`);
}
