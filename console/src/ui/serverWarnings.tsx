// Server warnings about a successful change, such as a syntax error in a config.

import { useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useLocation } from 'react-router';
import { onServerWarning } from '../api/requests';
import { localizeMessage } from '../i18n/serverMessages';
import { sentence } from '../lib/common/numberAndTimeFormat';

/** The server sends one warning on each line. */
const localizeLines = (text: string): string =>
  text
    .split('\n')
    .map(line => sentence(localizeMessage(line)))
    .join(' ');

export function Warning() {
  const { t } = useTranslation();
  const { pathname } = useLocation();
  const [warning, setWarning] = useState({ text: '', at: '' });
  useEffect(() => onServerWarning(text => setWarning({ text, at: pathname })), [pathname]);
  // Navigation dismisses the notice permanently.
  if (warning.text && warning.at !== pathname) setWarning({ text: '', at: '' });
  if (!warning.text || warning.at !== pathname) return null;
  return (
    <div className="note warn above" role="status">
      <p>
        <strong>{t('Completed with a warning.')}</strong> {localizeLines(warning.text)}
      </p>
      <button type="button" className="button plain" onClick={() => setWarning({ text: '', at: '' })}>
        {t('Close')}
      </button>
    </div>
  );
}
