// The rows of the palette: where they lead, or what they do.

import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../../api/configTypes';
import type { MachineInstance } from '../../api/serviceTypes';
import { aiKindName, aiPath } from '../../lib/ai/entries';
import { namespacePath } from '../../lib/namespaces/settings';
import { type Place, configPath, pathOfPlace, placeOf, servicePath } from '../../lib/navigation/paths';
import { joinList, punct } from '../../lib/common/punctuation';
import { recentItems } from '../../lib/navigation/recentItems';
import { maskedLine } from '../../lib/secrets/passwordMasking';
import { useProposals } from '../../lib/proposals/pendingProposals';
import { type Verb, beginsWords, hasWords, isLikeAddress, interpretationsOf } from '../../lib/navigation/paletteQuery';
import { useReadable, useRights, useSession } from '../../session';
import { NamespaceName, useNamespaceName } from '../namespaceLabels';
import { ProposalState, useTitleOf } from '../proposalLabels';
import type { SearchResults } from './serverSearches';
import { type KnownPage, usePages, wordsOf } from './searchablePages';

/** An action asks first, in a dialog of its own. */
export type Act = { what: 'back'; name: ConfigName } | { what: 'out'; working: MachineInstance[] };

export interface Item {
  id: string;
  title: string;
  /** Where it is, or what it is. */
  hint: ReactNode;
  /** The page that it opens. */
  to?: string;
  act?: Act;
}

export interface Group {
  name: string;
  items: Item[];
}

const SHOWN = 6;
/** Maximum number of results of each kind that get an action. */
const ACTIONS = 2;
const ACTIONS_ASKED = 8;

interface Wanted {
  text: string;
  finds: SearchResults;
  /** The path of the page behind the palette. */
  here: string;
}

/** Actions of configs and machines, those of the open page first. */
function useActions() {
  const { t } = useTranslation();
  const rights = useRights();
  const place = useNamespaceName();
  const back = (name: ConfigName): Item[] =>
    rights.one('w', 'config', name.namespaceId, name.groupName, name.dataId)
      ? [
          {
            id: `back ${configPath(name)}`,
            title: t('Roll back {{name}} in {{place}}', { name: name.dataId, place: place(name.namespaceId) }),
            hint: name.groupName,
            act: { what: 'back', name },
          },
        ]
      : [];
  const out = (machines: MachineInstance[]): Item[] => {
    const byAddress = new Map<string, MachineInstance[]>();
    for (const one of machines) {
      if (one.enabled && rights.one('w', 'naming', one.namespaceId, one.groupName, one.serviceName))
        byAddress.set(one.ip, [...(byAddress.get(one.ip) ?? []), one]);
    }
    return [...byAddress].map(([ip, working]) => ({
      id: `out ${ip}`,
      title: t('Take {{address}} offline for 30 minutes', { address: ip }),
      hint: t('{{count}} instances', { count: working.length }),
      act: { what: 'out', working },
    }));
  };
  return { back, out };
}

const where = (namespaceId: string, more: string): ReactNode => (
  <>
    <NamespaceName id={namespaceId} />
    {punct(', ')}
    {more}
  </>
);

const ofPage = ({ to, name, within }: KnownPage): Item => ({ id: `page ${to}`, title: name, hint: within, to });

/** Matches by reason, number, author or target; open proposals first. */
function useFoundProposals(text: string): Item[] {
  const { t } = useTranslation();
  const titleOf = useTitleOf();
  const place = useNamespaceName();
  const { data = [] } = useProposals();
  const found = data.filter(one => {
    const namespaces = [...one.configs, ...(one.rules ? [one.rules] : [])].flatMap(({ namespaceId }) => [
      namespaceId,
      place(namespaceId),
    ]);
    const isNumber = text.replace(/^(proposal|变更申请)?\s*#?/i, '') === String(one.id);
    return (
      isNumber || hasWords(text, [titleOf(one), one.author, ...one.configs.map(({ dataId }) => dataId), ...namespaces])
    );
  });
  return [...found.filter(one => one.phase === 'open'), ...found.filter(one => one.phase !== 'open')]
    .slice(0, SHOWN)
    .map(one => ({
      id: `proposal ${one.id}`,
      title: titleOf(one),
      hint: (
        <>
          {t('proposal {{number}}', { number: one.id })} <ProposalState proposal={one} />
        </>
      ),
      to: `/proposals/${one.id}`,
    }));
}

/** The actions for a text that begins with a verb. `targets` are the search results for the rest of the text. */
export function useCommandActions({ verb, text }: { verb: Verb; text: string }, targets: SearchResults): Group {
  const { t } = useTranslation();
  const { user } = useSession();
  const actions = useActions();
  const itemsOfVerb = (): Item[] => {
    if (verb === null) return [];
    if (verb === 'out') return actions.out(targets.machines);
    if (text !== '') return targets.configs.flatMap(actions.back);
    const opened = recentItems(user).flatMap(path => placeOf(path) ?? []);
    return opened.filter(one => one.kind === 'config').flatMap(one => actions.back({ ...one, dataId: one.name }));
  };
  return { name: t('Actions'), items: itemsOfVerb().slice(0, ACTIONS_ASKED) };
}

export function useGroups({ text, finds, here }: Wanted): Group[] {
  const { t } = useTranslation();
  const { user } = useSession();
  const place = useNamespaceName();
  const rights = useRights();
  const actions = useActions();
  const pages = usePages();
  const proposals = useFoundProposals(text);
  const readable = useReadable();
  const namespaces = readable.filter(one => hasWords(text, [one.namespace, one.namespaceShowName]));
  const configs = finds.configs.map(one => ({
    id: `config ${one.id}`,
    title: one.dataId,
    hint: where(one.namespaceId, one.groupName),
    to: configPath(one),
  }));
  const ofPlace = (one: Place): Item => ({
    id: `recent ${pathOfPlace(one)}`,
    title: one.name,
    hint: where(one.namespaceId, one.groupName),
    to: pathOfPlace(one),
  });
  const open = placeOf(here);
  const openConfig = open?.kind === 'config' ? [{ ...open, dataId: open.name }] : [];
  const opened = recentItems(user).flatMap(path => placeOf(path) ?? []);
  if (text === '') {
    return [
      {
        name: t('Recently opened'),
        items: opened
          .filter(one => pathOfPlace(one) !== (open && pathOfPlace(open)))
          .slice(0, SHOWN)
          .map(ofPlace),
      },
      { name: t('Actions'), items: openConfig.flatMap(actions.back) },
      { name: t('Pages'), items: pages.main.map(ofPage) },
    ];
  }
  const matching = pages.all.filter(page => beginsWords(text, wordsOf(page)));
  const machines = [...new Set(finds.machines.map(one => one.ip))];
  const query = encodeURIComponent(text);
  const named = new URLSearchParams({ ...interpretationsOf(text, readable)[0] }).toString();
  const configLists = [
    {
      id: 'all names',
      title: t('Configs with “{{text}}” in the Data ID', { text }),
      hint: '',
      to: `/configs?${named}`,
    },
    {
      id: 'all contents',
      title: t('Configs that contain “{{text}}”', { text }),
      hint: '',
      to: `/configs?content=${query}`,
    },
  ];
  const serviceLists = [
    {
      id: 'all services',
      title: t('Services with “{{text}}” in the name', { text }),
      hint: '',
      to: `/services?${named}`,
    },
    {
      id: 'all machines',
      title: t('Machines with the address “{{text}}”', { text }),
      hint: '',
      to: `/machines?address=${query}`,
    },
  ];
  return [
    ...(isLikeAddress(text)
      ? [machinesOf(machines), { name: t('Actions'), items: actions.out(finds.machines).slice(0, ACTIONS) }]
      : []),
    { name: t('Configs'), items: configs.slice(0, SHOWN) },
    {
      name: t('Services'),
      items: finds.services.slice(0, SHOWN).map(one => ({
        id: `service ${one.namespaceId} ${one.groupName} ${one.name}`,
        title: one.name,
        hint: where(one.namespaceId, one.groupName),
        to: servicePath(one.namespaceId, one.groupName, one.name),
      })),
    },
    {
      name: 'AI',
      items: finds.ai.slice(0, SHOWN).map(({ kind, namespaceId, name }) => ({
        id: `${kind} ${namespaceId} ${name}`,
        title: name,
        hint: where(namespaceId, aiKindName(t, kind)),
        to: aiPath(kind, namespaceId, name),
      })),
    },
    { name: t('Pages'), items: matching.slice(0, SHOWN).map(ofPage) },
    {
      name: t('Namespaces'),
      items: namespaces.slice(0, SHOWN).map(one => ({
        id: `namespace ${one.namespace}`,
        title: one.namespaceShowName,
        hint: one.namespace,
        to: namespacePath(one.namespace),
      })),
    },
    { name: t('Proposals'), items: proposals },
    {
      name: t('Config content'),
      items: finds.contents.map(one => ({
        id: `content ${one.id}`,
        title: one.dataId,
        hint: `${place(one.namespaceId)}${punct(': ')}${maskedLine(one)}`,
        to: configPath(one),
      })),
    },
    {
      name: t('Users'),
      items: finds.users.slice(0, SHOWN).map(one => ({
        id: `user ${one}`,
        title: one,
        hint: '',
        to: `/access/effective?user=${encodeURIComponent(one)}`,
      })),
    },
    { name: t('Actions'), items: isLikeAddress(text) ? [] : finds.configs.slice(0, ACTIONS).flatMap(actions.back) },
    {
      name: t('Full search'),
      items: [...(rights.any('r', 'config') ? configLists : []), ...(rights.any('r', 'naming') ? serviceLists : [])],
    },
  ];

  function machinesOf(addresses: string[]): Group {
    const items = addresses.slice(0, SHOWN).map(ip => ({
      id: `machine ${ip}`,
      title: ip,
      hint: joinList([...new Set(finds.machines.filter(one => one.ip === ip).map(one => one.serviceName))].slice(0, 4)),
      to: `/machines?address=${encodeURIComponent(ip)}`,
    }));
    return { name: t('Machines'), items };
  }
}
