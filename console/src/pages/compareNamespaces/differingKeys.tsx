// The keys of one config that differ between the environments, with their values.

import { useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { revealed } from '../../lib/text/invisibleChars';
import { type Keys, formatOf, keysOf, plainKey } from '../../lib/environments/keyValueParsing';
import { masked, maskedValue } from '../../lib/secrets/passwordMasking';
import type { Row } from '../../lib/environments/comparison';
import { MaskBar } from '../../ui/maskedText';
import { NamespaceName, useNamespaceName } from '../../ui/namespaceLabels';
import { EnvironmentKeyToggle } from './environmentKeyToggle';

/** Maximum number of keys that are listed. */
const KEYS_MAX = 200;

export const Letter = ({ number }: { number: number }) => (
  <b className={`letter l${number}`}>{'ABCDEFGHIJKL'[number]}</b>
);

/** A key that wraps only after a dot. */
export const Key = ({ name }: { name: string }) => (
  <code className="key">
    {revealed(name)
      .split(/(?<=\.)/)
      .map((part, at) => (
        <span key={at}>{part}</span>
      ))}
  </code>
);

interface Props {
  row: Row;
  stages: string[];
  /** One per environment; `null` where the config is missing. */
  keys: (Keys | null)[];
  differing: string[];
}

export function ByKey({ row, stages, keys, differing }: Props) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const [isShown, show] = useState(false);
  // Some passwords are recognized only by their context.
  const coveredKeys = useMemo(
    () =>
      row.cells.map(cell => {
        const type = formatOf(cell?.type ?? null, row.dataId);
        return keysOf(type, masked(cell?.content ?? '', type));
      }),
    [row],
  );
  const lines = differing.slice(0, KEYS_MAX).map(key => {
    const values = keys.map(one => one?.get(key));
    const safe = values.map((value, at) => value && maskedValue(plainKey(key), coveredKeys[at]?.get(key) ?? value));
    return { key, values, safe, isCovered: safe.some((one, at) => one !== values[at]) };
  });
  return (
    <div>
      {lines.some(one => one.isCovered) && <MaskBar isShown={isShown} onChange={show} />}
      <div className="scroll" tabIndex={0} role="group" aria-label={t('Keys that differ')}>
        <table className="keys">
          <thead>
            <tr>
              <th scope="col">{t('Key')}</th>
              <th scope="col">{t('Environment-specific')}</th>
              {stages.map(id => (
                <th key={id} scope="col">
                  <NamespaceName id={id} />
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {lines.map(({ key, values, safe, isCovered }) => (
              <tr key={key}>
                <th scope="row" className="nowrap">
                  <Key name={key} />
                </th>
                <td className="nowrap" data-column={t('Environment-specific')}>
                  <EnvironmentKeyToggle name={plainKey(key)} stages={stages} />
                </td>
                {values.map((value, at) => (
                  <td key={stages[at]} className={keys[at] ? 'mono' : 'mono no-phone'} data-column={place(stages[at]!)}>
                    {/* Equal masked values get the same letter. */}
                    {value !== undefined && isCovered && !isShown && (
                      <Letter number={[...new Set(values.filter(one => one !== undefined))].indexOf(value)} />
                    )}
                    {value !== undefined ? (
                      revealed(isShown ? value : safe[at]!)
                    ) : keys[at] ? (
                      <span className="warn">{t('missing')}</span>
                    ) : (
                      '–'
                    )}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {differing.length > KEYS_MAX && (
        <p className="second">
          {t('Showing the first {{shown}} of {{all}} keys.', { shown: KEYS_MAX, all: differing.length })}
        </p>
      )}
      <p className="help">
        {t(
          'A key that is environment-specific in the source or the target keeps its value during promotion. The setting applies to all configs in the namespace and to all users.',
        )}
      </p>
    </div>
  );
}
