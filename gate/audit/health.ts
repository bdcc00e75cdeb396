/** Audits that every node is ready again, and no longer lengthens its timeouts. */
import { pollEachMember } from './part.ts';
import type { AuditPart } from './part.ts';

/** On a saturated machine, a sound node has up to 1.6 (node/protocol/local-health.ts). After a freeze, it has 9. */
const NORMAL_HEALTH_MAX = 2;

export const auditHealth: AuditPart = (context) =>
  pollEachMember(context, async ({ client }) => {
    // A node of version 2.0 does not report its local health, and a simulated node has no conditions.
    const { local_health: health = 1, conditions = [] } = await client.status();
    const blocking = conditions.find((condition) => condition.blocks_readiness);
    if (blocking !== undefined) return `is not ready: ${blocking.text}`;
    return health <= NORMAL_HEALTH_MAX ? null : `still lengthens its timeouts ${health.toFixed(1)} times`;
  });
