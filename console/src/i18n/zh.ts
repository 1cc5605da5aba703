import { access } from './zh/access.ts';
import { activity } from './zh/activity.ts';
import { ai } from './zh/ai.ts';
import { changes } from './zh/releasesAndWebhooks.ts';
import { cluster } from './zh/administration.ts';
import { company } from './zh/externalLogin.ts';
import { configs } from './zh/configs.ts';
import { inheritance } from './zh/inheritance.ts';
import { migration } from './zh/migration.ts';
import { namespaces } from './zh/namespaces.ts';
import { pages } from './zh/paletteAndSummaries.ts';
import { promotion } from './zh/promotion.ts';
import { secrets } from './zh/secrets.ts';
import { services } from './zh/services.ts';
import { shared } from './zh/shared.ts';

/** Chinese, by the English text. */
export const zh: Record<string, string> = {
  ...access,
  ...activity,
  ...ai,
  ...changes,
  ...cluster,
  ...company,
  ...configs,
  ...inheritance,
  ...migration,
  ...namespaces,
  ...pages,
  ...promotion,
  ...secrets,
  ...services,
  ...shared,
};
