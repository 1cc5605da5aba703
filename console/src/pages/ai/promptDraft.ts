// The local draft of a prompt: template, variable edits and base version.

import { useEffect, useEffectEvent, useState } from 'react';
import { type AiName, PROMPT_DRAFTS } from '../../lib/ai/entries';
import { type DraftName, saveDraft, loadDraft } from '../../lib/configs/drafts';
import { normalizeLineEndings, restoreLineEndings } from '../../lib/text/lineEndings';
import { useSession } from '../../session';
import { type Base, useDraftState } from '../config/editorState';
import { type Entry, type Prompt, entryOf, mainVersion, promptOf } from './entryLoading';
import { type PromptAttributes, aboutOf } from './rollback';
import { type Edit, declared, variablesOf } from './promptVariables';

/** A prompt as it is on the server. A new one has no entry, no version and an empty template. */
export interface Published extends Prompt {
  entry: Entry | null;
  version: string;
}

export async function publishedOf(name: AiName): Promise<Published> {
  const entry = await entryOf(name);
  const version = entry ? mainVersion(entry) : '';
  return { entry, version, ...(version ? await promptOf(name, version) : { template: '', variables: [] }) };
}

/** Where the draft of a config has the MD5 of the published text, that of a prompt has the version. */
export const baseOf = ({ template, version }: { template: string; version: string }): Base => ({
  text: template,
  md5: version,
});

export function useDraftName({ namespaceId, name }: AiName): DraftName {
  return { user: useSession().user, namespaceId, groupName: PROMPT_DRAFTS, dataId: name, gray: '' };
}

export function useDraft(name: AiName, published: Published) {
  const ofTemplate = useDraftName(name);
  const ofVariables = { ...ofTemplate, gray: 'variables' };
  const fields = { type: 'text', why: '', application: '', ...aboutOf(published.entry) };
  const writing = useDraftState(ofTemplate, baseOf(published), fields, fields);
  const [edits, showEdits] = useState(
    () => new Map(JSON.parse(loadDraft(ofVariables)?.text ?? '[]') as [string, Edit][]),
  );
  const setEdits = (next: Map<string, Edit>): void => {
    showEdits(next);
    saveDraft(
      ofVariables,
      next.size === 0 ? null : { md5: '', base: '', text: JSON.stringify([...next]), at: Date.now() },
    );
  };
  const variables = variablesOf(writing.text, published, edits);
  const hasOtherVariables = JSON.stringify(declared(variables, published)) !== JSON.stringify(published.variables);
  const isChanged = writing.isChanged || hasOtherVariables;
  const isBehind = writing.base.md5 !== published.version || writing.base.text !== published.template;

  const follow = useEffectEvent(() => {
    const text = writing.now();
    if (!isBehind || (text !== writing.original && text !== normalizeLineEndings(published.template))) return;
    writing.rebase(baseOf(published));
    writing.write(normalizeLineEndings(published.template));
  });
  // An unchanged template follows the published version.
  useEffect(() => follow(), [published]);

  const dropPublished = useEffectEvent(() => {
    for (const one of isChanged ? [] : [ofTemplate, ofVariables]) if (loadDraft(one)) saveDraft(one, null);
  });
  // The draft of a proposal stays until the proposal is published.
  useEffect(() => dropPublished(), []);

  return {
    writing,
    variables,
    isChanged,
    /** The template was changed here, and began from another version than the published one. */
    isOld: isBehind && writing.text !== writing.original,
    edit: (variable: string, edit: Edit): void =>
      setEdits(new Map([...edits, [variable, { ...edits.get(variable), ...edit }]])),
    /** The prompt as it would be published. */
    prompt: (): Prompt => {
      const template = restoreLineEndings(writing.base.text, writing.now());
      return { template, variables: declared(variablesOf(template, published, edits), published) };
    },
    /** Description and tags to publish. Unedited fields come from `now`. */
    about: (now: Published): PromptAttributes => {
      const [shown, newest] = [aboutOf(published.entry), aboutOf(now.entry)];
      const pick = (field: keyof PromptAttributes): string =>
        writing.fields[field] === shown[field] && now.entry ? newest[field] : writing.fields[field];
      return { description: pick('description'), tags: pick('tags') };
    },
    published: (base: Base): void => {
      writing.published(base, writing.edits);
      setEdits(new Map());
    },
    discard: (): void => {
      writing.discard();
      writing.rebase(baseOf(published));
      writing.write(normalizeLineEndings(published.template));
      setEdits(new Map());
    },
  };
}

export type Draft = ReturnType<typeof useDraft>;
