/** The options of all modules, each documented in its own module. No two share a name. */
import { CONTACT_DEFAULTS, type ContactOptions } from './contact/options.ts';
import { GOSSIP_DEFAULTS, type GossipOptions } from './gossip/options.ts';
import { MEMBERS_DEFAULTS, type MembershipOptions } from './members/options.ts';
import { SYNC_DEFAULTS, type SyncOptions } from './sync/options.ts';
import { UPKEEP_DEFAULTS, type UpkeepOptions } from './upkeep/options.ts';

export interface Policy
  extends ContactOptions, GossipOptions, MembershipOptions, SyncOptions, UpkeepOptions {}

export const POLICY_DEFAULTS: Policy = {
  ...CONTACT_DEFAULTS,
  ...GOSSIP_DEFAULTS,
  ...MEMBERS_DEFAULTS,
  ...SYNC_DEFAULTS,
  ...UPKEEP_DEFAULTS,
};
