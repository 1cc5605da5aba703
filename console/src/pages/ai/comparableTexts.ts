// The content of a version as named texts, so that versions of all kinds are compared in one way.

import type { TFunction } from 'i18next';
import { pretty, rowOf, without } from './untypedJson';
import type { Content, Variable } from './entryLoading';
import { MAIN } from './zipReader';

export interface Text {
  /** `null`: a file that is not text. */
  text: string | null;
  /** A config type, for syntax highlighting. */
  type: string;
  /** Set for files. */
  bytes?: number;
  /** A checksum, of the same kind in both versions. */
  crc?: number | string;
}

export type Texts = Map<string, Text>;

/** A text that two versions do not have in common. */
export interface Changed {
  name: string;
  before?: Text;
  after?: Text;
}

/** The block between two lines `---` at the beginning of `SKILL.md`. */
export const FRONT_MATTER = /^---[^\S\n]*\n((?:[^\n]*\n)*?)---[^\S\n]*(?:\n|$)/;

const TYPES = new Map(
  Object.entries({
    json: 'json',
    yaml: 'yaml',
    yml: 'yaml',
    xml: 'xml',
    html: 'html',
    toml: 'toml',
    properties: 'properties',
    env: 'properties',
  }),
);

export const typeOfFile = (path: string): string =>
  TYPES.get(path.slice(path.lastIndexOf('.') + 1).toLowerCase()) ?? 'text';

/** Nacos and rnacos 0.3 write the version into `SKILL.md`, which would make it differ each time. */
const withoutVersion = (main: string): string =>
  main.replace(FRONT_MATTER, block => block.replace(/^version:[^\n]*\n/gm, ''));

export const ofFiles = (files: Iterable<[string, Omit<Text, 'type'>]>): Texts =>
  new Map(
    [...files].map(([path, file]) => [
      path,
      { ...file, text: path === MAIN && file.text ? withoutVersion(file.text) : file.text, type: typeOfFile(path) },
    ]),
  );

/** MCP server fields that describe other versions or instances, or that are compared separately. */
const NOT_OF_SERVER = [
  'allVersions',
  'backendEndpoints',
  'frontendEndpoints',
  'enabled',
  'id',
  'namespaceId',
  'version',
  'versionDetail',
  'toolSpec',
  'resourceSpec',
];

/** One line for each variable: `language: "en"  # Of the answer`. */
const ofVariables = (variables: Variable[]): string =>
  variables
    .map(
      ({ name, defaultValue, description }) =>
        `${name}:${defaultValue === null ? '' : ` ${JSON.stringify(defaultValue)}`}${description ? `  # ${description}` : ''}`,
    )
    .join('\n');

export function textsOfContent(t: TFunction, content: Content | null): Texts {
  const json = (value: unknown): Text | undefined => (value ? { text: pretty(value), type: 'json' } : undefined);
  const named = (...all: [string, Text | undefined][]): Texts =>
    new Map(all.filter((one): one is [string, Text] => one[1] !== undefined));
  switch (content?.kind) {
    case undefined:
      return new Map();
    case 'skill':
      return ofFiles(content.files);
    case 'agent':
      return named([t('Agent Card'), json(without(content.card, 'latestVersion', 'version'))]);
    case 'prompt':
      return named(
        [t('Template'), { text: content.template, type: 'text' }],
        [
          t('Variables'),
          content.variables.length > 0 ? { text: ofVariables(content.variables), type: 'yaml' } : undefined,
        ],
      );
    case 'mcpServer': {
      const { server } = content;
      // The service that the registry makes for a version has the version in its name.
      const isOwn =
        rowOf(rowOf(server.remoteServerConfig).serviceRef).serviceName ===
        `${String(server.name)}::${String(server.version)}`;
      const remote = rowOf(server.remoteServerConfig);
      const shown = isOwn
        ? { ...server, remoteServerConfig: { ...remote, serviceRef: without(rowOf(remote.serviceRef), 'serviceName') } }
        : server;
      return named(
        [t('Tools'), json(server.toolSpec)],
        [t('Resources'), json(server.resourceSpec)],
        [t('Specification'), json(without(shown, ...NOT_OF_SERVER))],
      );
    }
  }
}

const isSame = (one?: Text, other?: Text): boolean =>
  one !== undefined &&
  other !== undefined &&
  one.text === other.text &&
  (one.text !== null || (one.crc === other.crc && one.bytes === other.bytes));

export const changesBetween = (before: Texts, after: Texts): Changed[] =>
  [...new Set([...after.keys(), ...before.keys()])]
    .map(name => ({ name, before: before.get(name), after: after.get(name) }))
    .filter(one => !isSame(one.before, one.after));
