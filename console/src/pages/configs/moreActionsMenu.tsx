import * as Menu from '@radix-ui/react-dropdown-menu';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { useWithSelection } from '../../lib/navigation/selectedNamespace';
import { useReadable } from '../../session';
import { Icon } from '../../ui/icons';

/** The rarely used actions of the config list. Without `exportLabel`, there is nothing to export. */
export function MoreActions({ exportLabel, onExport }: { exportLabel: string | undefined; onExport: () => void }) {
  const { t } = useTranslation();
  const withSelection = useWithSelection();
  const canCompare = useReadable('config').length > 1;
  const link = (to: string, name: string) => (
    <Menu.Item asChild>
      <Link to={withSelection(to)}>{name}</Link>
    </Menu.Item>
  );
  return (
    <Menu.Root modal={false}>
      <Menu.Trigger className="button" aria-label={t('More actions')} title={t('More actions')}>
        <Icon name="more" />
      </Menu.Trigger>
      <Menu.Content className="menu" align="end" sideOffset={4}>
        {canCompare && link('/configs/stages', t('Compare namespaces'))}
        {link('/configs/deleted', t('Deleted configs'))}
        {link('/machines?first=configs', t('Find by client IP'))}
        {exportLabel && <Menu.Item onSelect={onExport}>{exportLabel}</Menu.Item>}
      </Menu.Content>
    </Menu.Root>
  );
}
