// Takes versions offline or online, and disables or enables entries.

import { useTranslation } from 'react-i18next';
import { post, put } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import { joinList } from '../../lib/common/punctuation';
import { Change, WithEntry, useNamed } from './changeFlow';
import { Compared } from './diffs';
import { type Entry, lifecycleKindOf, routeOf } from './entryLoading';
import { labelsOf } from './sharedComponents';

interface Props {
  name: AiName;
  /** The state afterwards. */
  isOn: boolean;
  onClose: () => void;
}

/** Publishes a draft, takes a version offline, or puts it online again. */
export const ChangeVersionState = (props: Props & { version: string }) => (
  <WithEntry name={props.name} onClose={props.onClose}>
    {entry => <Turning {...props} entry={entry} />}
  </WithEntry>
);

function Turning({ entry, version, isOn, onClose }: Props & { entry: Entry; version: string }) {
  const { t } = useTranslation();
  const facts = { ...useNamed(entry), version };
  const isDraft = entry.versions.some(one => one.version === version && one.state === 'draft');
  const labels = joinList(labelsOf(entry, version));
  const [title, action] = !isOn
    ? [t('Take version {{version}} of {{name}} in {{place}} offline?', facts), t('Take {{version}} offline', facts)]
    : isDraft
      ? [t('Publish version {{version}} of {{name}} in {{place}}?', facts), t('Publish {{version}}', facts)]
      : [t('Bring version {{version}} of {{name}} in {{place}} online?', facts), t('Bring {{version}} online', facts)];
  return (
    <Change
      name={entry}
      title={title}
      action={action}
      danger={!isOn}
      done={isOn ? t('Version {{version}} is online.', facts) : t('Version {{version}} is offline.', facts)}
      // The latest MCP server version need not be the highest, so only reverting the release restores the exact state.
      back={
        entry.kind === 'mcpServer'
          ? undefined
          : close => <ChangeVersionState name={entry} version={version} isOn={!isOn} onClose={close} />
      }
      send={params =>
        post(routeOf(lifecycleKindOf(entry), isDraft ? '/submit' : isOn ? '/online' : '/offline'), {
          ...params,
          version,
        })
      }
      onClose={onClose}
    >
      {!isOn && <p className="second">{t('Clients can no longer fetch this version. It is not deleted.')}</p>}
      {!isOn && labels && <p className="warn">{t('These labels point to it: {{labels}}', { labels })}</p>}
      {isOn ? (
        <>
          <p className="second">
            {t(
              'Clients can fetch this version. They get it by default if it is the highest one, unless it was rolled back or does not run.',
            )}
          </p>
          <Compared name={entry} before={entry.latest} after={version} />
        </>
      ) : (
        <WithdrawalPreview entry={entry} version={version} />
      )}
    </Change>
  );
}

/** Shows the version that clients get once this one is deleted or offline, and its diff from the current one. */
export function WithdrawalPreview({ entry, version }: { entry: Entry; version: string }) {
  const { t } = useTranslation();
  const latest = version === entry.latest ? entry.fallback : entry.latest;
  if (latest === '')
    return (
      <p className="warn">
        {t('There will be no default version, so clients that name none cannot fetch this entry.')}
      </p>
    );
  if (latest === entry.latest)
    return <p className="second">{t('{{version}} remains the default version.', { version: latest })}</p>;
  return (
    <>
      <p className="second">{t('{{version}} becomes the default version.', { version: latest })}</p>
      <Compared name={entry} before={entry.latest} after={latest} />
    </>
  );
}

/** Switches an MCP server or a skill off, or on again. */
export function Switch({ name, isOn, onClose }: Props) {
  const { t } = useTranslation();
  const facts = useNamed(name);
  const effectOfDisabling =
    name.kind === 'skill'
      ? t('Clients stop using it, even if a new version is published. Its versions are kept.')
      : t(
          'MCP Registry clients no longer find it. Nacos SDKs get it without endpoints, and with enabled=false. To hide it from them, take its versions offline.',
        );
  return (
    <Change
      name={name}
      title={isOn ? t('Enable {{name}} in {{place}}?', facts) : t('Disable {{name}} in {{place}}?', facts)}
      action={isOn ? t('Enable') : t('Disable')}
      danger={!isOn}
      done={isOn ? t('Enabled {{name}}.', facts) : t('Disabled {{name}}.', facts)}
      back={close => <Switch name={name} isOn={!isOn} onClose={close} />}
      send={params =>
        name.kind === 'skill'
          ? post(routeOf('skill', isOn ? '/online' : '/offline'), { ...params, scope: 'skill' })
          : put(routeOf('mcpServer', '/status'), { ...params, enabled: isOn })
      }
      onClose={onClose}
    >
      <p className="second">{isOn ? t('Clients can use it again.') : effectOfDisabling}</p>
    </Change>
  );
}
