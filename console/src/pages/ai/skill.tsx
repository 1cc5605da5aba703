// A version of a skill: its files, one of them open.

import { useTranslation } from 'react-i18next';
import { formatBytes } from '../../lib/common/numberAndTimeFormat';
import { revealed } from '../../lib/text/invisibleChars';
import { MaskedText } from '../../ui/maskedText';
import { useFilters } from '../../ui/urlFilters';
import { typeOfFile } from './comparableTexts';
import { type Files, MAIN } from './zipReader';

export function Skill({ files }: { files: Files }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const open = files.has(filter('file')) ? filter('file') : MAIN;
  const { text } = files.get(open)!;
  return (
    <div className="split list entry-files">
      <nav aria-label={t('Files')}>
        <ul>
          {[...files].map(([path, file]) => (
            <li key={path}>
              <button
                type="button"
                aria-current={path === open}
                onClick={() => setFilters({ file: path === MAIN ? '' : path })}
              >
                <code className="grow">{revealed(path)}</code>
                <span className="second nowrap">{formatBytes(file.bytes)}</span>
              </button>
            </li>
          ))}
        </ul>
      </nav>
      <div className="pad stack">
        <h2 className="mono">{revealed(open)}</h2>
        {text === null ? (
          <p className="second">{t('This is a binary file. Download the skill to open it.')}</p>
        ) : (
          <MaskedText key={open} text={text} type={typeOfFile(open)} label={open} />
        )}
      </div>
    </div>
  );
}
