// The session of a user, as the server describes it.

import type { Permission } from '../lib/access/permissions';

export interface Session {
  /** The port for applications. */
  httpPort?: number;
  user: string | null;
  isAdministrator: boolean;
  /** Permissions of the user's roles; absent for unrestricted users. */
  permissions?: Permission[];
  /** Which health checks this node makes of persistent instances. */
  healthChecks?: 'off' | 'tcp' | 'all';
  needsLogin: boolean;
  needsSetup: boolean;
  loginsRequired: boolean;
  /** Set for a user without any role. */
  outsider: { administrators: string[]; lacksGroups: boolean; missingClaim: string | null } | null;
  /** The LDAP server is not responding. */
  companyIsSilent: boolean;
  /** Options for the login page. */
  loginOffer: { withForm: boolean; withProvider: boolean; button: string | null };
  version: string;
  node: number;
  cluster: string;
  /** The display name of the cluster, such as `shanghai-prod`, and its colour. */
  clusterName?: string | null;
  clusterColour?: string | null;
}
