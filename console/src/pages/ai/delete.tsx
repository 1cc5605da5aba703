// Deletes a version or an entry. MCP servers and agents can be restored from the history. Prompts and skills have no history,
// so the page keeps one version for Undo.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import { type Params, post, remove, upload } from '../../api/requests';
import { type AiName, aiListPath } from '../../lib/ai/entries';
import { joinList } from '../../lib/common/punctuation';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Change, WithEntry, useNamed } from './changeFlow';
import { Diffs } from './diffs';
import { type Content, type Entry, isResource, newestOf, routeOf, useContent } from './entryLoading';
import { Labels } from './labels';
import { labelsOf } from './sharedComponents';
import { WithdrawalPreview } from './availabilityDialogs';
import { changesBetween, textsOfContent } from './comparableTexts';

interface Props {
  name: AiName;
  /** If omitted, all versions are deleted. */
  version?: string;
  onClose: () => void;
}

export const Delete = (props: Props) => (
  <WithEntry name={props.name} onClose={props.onClose}>
    {entry => <Chosen {...props} entry={entry} />}
  </WithEntry>
);

function Chosen({ entry, version, onClose }: Props & { entry: Entry }) {
  const { t } = useTranslation();
  // Deleting the last version deletes the entry.
  const [one] = useState(entry.versions.every(other => other.version === version) ? undefined : version);
  const [labels] = useState(one === undefined ? '' : joinList(labelsOf(entry, one)));
  const [setsLabels, setSetsLabels] = useState(false);
  if (setsLabels) return <Labels name={entry} onClose={onClose} />;
  if (!labels) return <Asking entry={entry} version={one} onClose={onClose} />;
  const goOn = (): Promise<string> => {
    setSetsLabels(true);
    return Promise.resolve(STAY);
  };
  return (
    <FormDialog
      title={t('Version {{version}} has a label', { version })}
      action={t('Edit version labels…')}
      onClose={onClose}
      onDo={goOn}
    >
      <p>{t('These labels point to it: {{labels}}', { labels })}</p>
      <p className="second">{t('Move or remove them before you delete the version.')}</p>
    </FormDialog>
  );
}

/** The version of a prompt or skill that can be published again as it was; empty if there is none. */
function restorable(entry: Entry, version: string | undefined): string {
  if (!isResource(entry) || (entry.isOff && version === undefined)) return '';
  if (version === undefined) return entry.latest;
  const isOnline = entry.versions.some(one => one.version === version && one.state === 'online');
  // An upload always gets a number above the published ones.
  return isOnline && (entry.kind === 'prompt' || version === newestOf(entry)) ? version : '';
}

function Asking({ entry, version, onClose }: { entry: Entry; version?: string; onClose: () => void }) {
  const { t } = useTranslation();
  const go = useNavigate();
  const facts = { ...useNamed(entry), version };
  const kept = restorable(entry, version);
  const { data: content, isPending } = useContent(entry, kept);
  const isWhole = version === undefined;
  const restore = content
    ? (close: () => void) => (
        <Restore entry={entry} version={kept} content={content} isWhole={isWhole} onClose={close} />
      )
    : false;
  return (
    <Change
      name={entry}
      title={
        isWhole
          ? t('Delete {{name}} in {{place}}?', facts)
          : t('Delete version {{version}} of {{name}} in {{place}}?', facts)
      }
      action={isWhole ? t('Delete {{name}}', facts) : t('Delete version {{version}}', facts)}
      danger
      done={isWhole ? t('Deleted {{name}}.', facts) : t('Deleted version {{version}}.', facts)}
      isReady={!isPending}
      back={isResource(entry) ? restore : undefined}
      send={params =>
        remove(isResource(entry) && !isWhole ? routeOf(entry.kind, '/versions') : routeOf(entry.kind), {
          ...params,
          version,
        })
      }
      onDone={({ isProposed }) => {
        if (isWhole && !isProposed) void go(aiListPath(entry.kind, entry.namespaceId));
      }}
      onClose={onClose}
    >
      <p className="second">
        {isWhole
          ? t('All versions will be deleted. Clients can no longer fetch it.')
          : t('Clients can no longer fetch this version.')}
      </p>
      {isResource(entry) && !isPending && (
        <p className="warn">
          {content
            ? t('The server keeps no copy. Until you leave this page, Undo can republish version {{version}}.', {
                version: kept,
              })
            : t('The server keeps no copy. This cannot be undone.')}
        </p>
      )}
      {!isWhole && <WithdrawalPreview entry={entry} version={version} />}
    </Change>
  );
}

function Restore({
  entry,
  version,
  content,
  isWhole,
  onClose,
}: {
  entry: Entry;
  version: string;
  content: Content;
  isWhole: boolean;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const facts = { ...useNamed(entry), version };
  const send = (params: Params): Promise<unknown> => {
    const ofEntry = isWhole && {
      description: entry.description,
      bizTags: JSON.stringify(entry.tags),
      scope: entry.isPublic ? 'PUBLIC' : 'PRIVATE',
      latestVersion: '',
    };
    const all = {
      ...params,
      ...ofEntry,
      targetVersion: version,
      commitMsg: entry.versions.find(one => one.version === version)?.message,
      publish: true,
    };
    if (content.kind === 'prompt')
      return post(routeOf('prompt', '/draft'), {
        ...all,
        template: content.template,
        variables: JSON.stringify(content.variables),
      });
    return upload(
      routeOf('skill', '/upload'),
      { ...all, version },
      new File(content.kind === 'skill' ? [content.zip] : [], `${entry.name}.zip`),
    );
  };
  return (
    <Change
      name={entry}
      title={t('Publish version {{version}} of {{name}} in {{place}}?', facts)}
      action={t('Publish {{version}}', facts)}
      done={t('Version {{version}} is online.', facts)}
      back={false}
      send={send}
      onClose={onClose}
    >
      <Diffs
        changes={changesBetween(new Map(), textsOfContent(t, content))}
        labels={[t('No version'), t('Version {{version}}', facts)]}
      />
    </Change>
  );
}
