// The help that the overview shows until the first application has connected.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { useReadable, useSession } from '../../session';
import { ConnectionExamples, FIRST_CONFIG } from '../../ui/connectionExamples';
import { FromNacos } from '../import/importLink';

/** `config`: an existing config for the examples. `isEmpty`: the server has neither configs nor services. */
export function FirstConnection({
  config,
  isEmpty,
  onHide,
}: {
  config?: ConfigName;
  isEmpty: boolean;
  onHide: () => void;
}) {
  const { t } = useTranslation();
  const session = useSession();
  const namespaceId = useReadable('config')[0]?.namespace ?? FIRST_CONFIG.namespaceId;
  return (
    <>
      {isEmpty && (
        <>
          <div className="section">
            <h2>{t('Start with your data')}</h2>
          </div>
          <div className="bar row further">
            <p className="second">
              {session.isAdministrator
                ? t('Import an SQL dump, a zip file or a running server. You see a preview first.')
                : t('Create a config, or import a zip file.')}
            </p>
            <span className="grow" />
            <Link className="button" to="/configs">
              {t('Open configs')}
            </Link>
            <FromNacos isMain />
          </div>
        </>
      )}
      <div className="section">
        <h2>{t('Connect your first application')}</h2>
        <div className="row">
          {!isEmpty && <FromNacos />}
          <button type="button" className="button plain" onClick={onHide}>
            {t('Hide')}
          </button>
        </div>
      </div>
      <ConnectionExamples
        example={{ ...(config ?? { ...FIRST_CONFIG, namespaceId }), exists: config !== undefined, registers: true }}
      />
    </>
  );
}
