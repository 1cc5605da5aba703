// Localizes server messages. The API keeps its English messages, which clients may parse.

import i18next from 'i18next';
import { formatMessage } from '../lib/common/numberAndTimeFormat';

/** Marks a translation key, so that the translation test finds it. */
const say = (text: string): string => text;

const WORDS: [RegExp, string][] = [
  [/password is too common/, say('This password is too common.')],
  [/^user '(?<name>.*)' already exist/, say('User “{{name}}” already exists.')],
  [/^user '(?<name>.*)' not found/, say('User “{{name}}” does not exist.')],
  [/^role (?<name>.*) not found/, say('Role “{{name}}” does not exist.')],
  [/^namespaceId \[(?<name>.*)\] already exist/, say('A namespace with the ID “{{name}}” already exists.')],
  [
    /^Param 'namespaceShowName' is illegal, illegal char|^namespaceName \[.*\] contains illegal char/,
    say('The name of a namespace cannot be blank or contain @ # $ % ^ & *'),
  ],
  [/^Param 'namespaceShowName' is illegal.* (?<max>\d+)/, say('The name can have at most {{max}} characters.')],
  [/^Param 'namespaceId\/tenant' is illegal.* (?<max>\d+)/, say('The ID can have at most {{max}} characters.')],
  [/^specified service (?<name>.*) already exists/, say('Service “{{name}}” already exists.')],
  [/^no matched ip found/, say('The instance is no longer registered.')],
  [
    /^health check is still working.* cluster: (?<name>.*)/,
    say('The health check of cluster {{name}} decides the health. Set that check to NONE first.'),
  ],
  [
    /is ephemeral service, can't register persistent instance/,
    say('This service is for ephemeral instances, so it cannot get a persistent instance.'),
  ],
  [
    /^removing node \d+ would leave the cluster without a majority, because node (?<nodes>[\d, ]+) is/,
    say('The other nodes would have no quorum. Start or remove these nodes first: {{nodes}}'),
  ],
  [/^the current password is incorrect$/, say('The current password is incorrect.')],
  [/^user not found!$/, say('not logged in')],
  [/^authorization failed!/, say('no permission')],
  [/^token (expired|invalid)!$/, say('login expired')],
  [/^too many failed logins/, say('Too many failed logins. Try again in a minute.')],
  [/^the setup code .*is missing or wrong/, say('The setup code is incorrect. Copy it from the log of any node.')],
  [/^too much config_tags, over (?<most>\d+)/, say('A config can have at most {{most}} tags.')],
  [/^Failed to parse data/, say('This file is not a valid zip file. Choose an export from Nacos, r-nacos or rnacos.')],
  [
    /^Imported file data is empty/,
    say('This file contains no configs. Choose an export from Nacos, r-nacos or rnacos.'),
  ],
  [/^Imported metadata is invalid: (?<reason>.*)/s, say('The metadata in this zip file is invalid: {{reason}}')],
];

/** All messages of the server in Chinese, the most specific ones first. Only pages in Chinese load them. */
let chinese: [RegExp, string][] = [];

export async function loadChineseMessages(): Promise<void> {
  const [{ server }, { syntax }] = await Promise.all([import('./zh/serverMessages'), import('./zh/syntaxErrors')]);
  const literal = (text: string) => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
  const all = Object.entries({ ...server, ...syntax }).sort(([one], [other]) => other.length - one.length);
  chinese = all.map(([message, text]) => [
    new RegExp(`^${message.split('{}').map(literal).join('(.*?)')}$`, 's'),
    text,
  ]);
}

let loading: Promise<void> | undefined;

/** Loads the Chinese messages if the page needs them. If that fails, messages stay in English until the next call. */
export async function loadServerMessages(): Promise<void> {
  if (i18next.language !== 'zh-CN' || chinese.length > 0) return;
  await (loading ??= loadChineseMessages()
    // Components that show a message render again.
    .then(() => i18next.emit('languageChanged', i18next.language))
    .catch(() => (loading = undefined)));
}

function inChinese(message: string): string {
  for (const [pattern, text] of chinese) {
    const found = pattern.exec(message);
    if (!found) continue;
    return text.replace(/( ?){(\d)}( ?)/g, (_, before: string, number: string, after: string) => {
      const value = found[Number(number)] ?? '';
      const words = inChinese(value);
      // Spaces set off names and numbers, not Chinese words.
      return words === value
        ? before + value + after
        : (/^\p{Script=Han}/u.test(words) ? '' : before) + words + (/\p{Script=Han}$/u.test(words) ? '' : after);
    });
  }
  return message;
}

/** Returns the localized message, or the original if there is no translation. */
export function localizeMessage(message: string): string {
  const plain = message.replace(/(?:access denied: )?Code: \d+, Message: (.*?)\.?$/s, '$1').trim();
  for (const [pattern, text] of WORDS) {
    const found = pattern.exec(plain);
    const values = Object.entries(found?.groups ?? {}).map(([name, value]) => [
      name,
      name === 'reason' ? localizeMessage(value) : value,
    ]);
    if (found) return i18next.t(text, Object.fromEntries(values) as Record<string, string>);
  }
  void loadServerMessages();
  return formatMessage(i18next.language === 'zh-CN' ? inChinese(plain) : plain);
}
