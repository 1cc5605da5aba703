// An inherited config, and the notes on the page of an override or of a shared config.

import { Suspense } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { joinList } from '../../lib/common/punctuation';
import type { Inheritance, InheritedConfig } from '../../lib/namespaces/inheritance';
import { configPath } from '../../lib/navigation/paths';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import { useRights } from '../../session';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Empty } from '../../ui/queryStates';

const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');

/** Maximum number of namespaces that a note names. */
const NAMED_MAX = 30;

/** `onOverride` is missing if the user may not write the config. */
export function InheritedContent({
  name,
  config,
  onOverride,
}: {
  name: ConfigName;
  config: InheritedConfig;
  onOverride?: () => void;
}) {
  const { t } = useTranslation();
  const source = useNamespaceName()(config.source);
  return (
    <>
      <div className="note choices" role="status">
        <p>
          <strong>{t('Inherited from {{source}}.', { source })}</strong>{' '}
          {config.usesSecrets &&
            t('Applications need read permission for this config and its secrets in {{source}}.', { source })}
        </p>
        <SourceLink name={name} source={config.source} />
        {onOverride && (
          <button type="button" className="button main" onClick={onOverride}>
            {t('Override…')}
          </button>
        )}
      </div>
      {typeof config.content === 'string' ? (
        <Suspense fallback={<div className="editor" />}>
          <Editor
            key={config.modifiedMs}
            text={normalizeLineEndings(config.content)}
            type={config.type}
            label={t('Content of {{name}}', { name: name.dataId })}
          />
        </Suspense>
      ) : (
        <Empty
          title={t('No access')}
          about={t('The config uses secrets, so only users who may read it in {{source}} see its content.', { source })}
        />
      )}
    </>
  );
}

function SourceLink({ name, source }: { name: ConfigName; source: string }) {
  const { t } = useTranslation();
  const place = useNamespaceName()(source);
  if (!useRights().one('r', 'config', source, name.groupName, name.dataId)) return null;
  return (
    <Link className="button" to={configPath({ ...name, namespaceId: source })}>
      {t('Open in {{id}}', { id: place })}
    </Link>
  );
}

export function InheritanceNotes({ name, inheritance }: { name: ConfigName; inheritance: Inheritance }) {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const { isOwn, inherited, receivers, overriddenIn } = inheritance;
  if (!isOwn) return null;

  const list = (ids: string[]): string => {
    const names = joinList(ids.slice(0, NAMED_MAX).map(placeOf));
    return ids.length > NAMED_MAX ? `${names} ${t('and {{count}} more', { count: ids.length - NAMED_MAX })}` : names;
  };
  return (
    <>
      {inherited && (
        <div className="note choices" role="status">
          <p>
            {t('This config overrides the one in {{source}}, so changes there do not reach this namespace.', {
              source: placeOf(inherited.source),
            })}
          </p>
          <SourceLink name={name} source={inherited.source} />
        </div>
      )}
      {receivers.length + overriddenIn.length > 0 && (
        <div className="note" role="status">
          <p>
            {receivers.length > 0 && <strong>{t('Shared with {{names}}.', { names: list(receivers) })}</strong>}{' '}
            {overriddenIn.length > 0 && t('Overridden in {{names}}.', { names: list(overriddenIn) })}
          </p>
        </div>
      )}
    </>
  );
}
