import { access } from './zh/access';
import { activity } from './zh/activity';
import { ai } from './zh/ai';
import { changes } from './zh/changes';
import { cluster } from './zh/cluster';
import { company } from './zh/company';
import { configs } from './zh/configs';
import { migration } from './zh/migration';
import { namespaces } from './zh/namespaces';
import { pages } from './zh/pages';
import { services } from './zh/services';
import { shared } from './zh/shared';

/** Chinese, by the English text. */
export const zh: Record<string, string> = {
  ...access,
  ...activity,
  ...ai,
  ...changes,
  ...cluster,
  ...company,
  ...configs,
  ...migration,
  ...namespaces,
  ...pages,
  ...services,
  ...shared,
};
