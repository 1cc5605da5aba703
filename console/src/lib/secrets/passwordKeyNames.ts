// Heuristics that recognize secret keys by name, and exclude values that cannot be secrets.

const oneOf = (words: string): RegExp => new RegExp(`^(?:${words.trim().split(/\s+/).join('|')})s?$`);

/** Each key that holds a password has one of these. Finding them is much quicker than reading every key of a text. */
export const HINT =
  /pass|pw|secret|token|credential|key|auth|salt|identity|cookie|[as]k(?![a-z])|密[码碼钥鑰]|秘钥|私钥|口令|令牌|凭[证据]/gi;

/** Qualifiers that make a `key` secret. `public` and `primary` do not. */
const OF_KEY =
  'private|priv|access|api|app|secret|sign|signing|signature|encrypt|encryption|decrypt|crypto|cipher|aes|des|rsa|sm4|hmac|jwt|master|licen[sc]e|auth|client|shared|account|subscription|ssh|tls|mch|pay|v3';

/** These words also match before other words, as in `password_old`, and apply to nested keys. */
const STRONG = new RegExp(
  `(?:password|passwd|passphrase|passcode|pwd|secret|token|credential|(?:^|secret|access|api|private)(?:${OF_KEY})?key(?<!^key)(?:id)?)s?$|^(?:密[码碼钥鑰]|秘钥|私钥|口令|令牌|凭[证据])$`,
);

/** These words match only at the end of a key: `auth.type` and `pass-through` are harmless. */
const WEAK = oneOf(
  'pass pw ak sk salt cookie auth authorization (?:key|store|require|db|user|admin|root|bind|smtp)pass masterauth identityvalue',
);

/** Two words that are one name. */
const PAIR = new RegExp(`^(?:(?:${OF_KEY}) keys?|pass (?:word|phrase|code)|identity value)$`);

/** At the end of a key, these name a setting about a password, not the password. */
const SETTING = oneOf(`
  ttl timeout expire expiry expiration expired expiresin validity lifetime age duration interval period time second minute hour day ms milli sec in at
  length len size count limit max min capacity rate attempt retry retries strength version
  enable enabled disable disabled required
  type kind mode style format pattern regex algorithm alg encoder encoding policy strategy provider class method store storage source
  name username header head prefix suffix param parameter field column attribute label title description message hint placeholder
  url uri endpoint host port address addr path file dir location ref issuer audience scope region`);

const CHINESE_SETTING = /长度|有效期|过期|时间|时长|策略|规则|次数|类型|开关|名称|地址|路径|提示/;

/** In front of `tokens`, these count the tokens of a language model or of a rate limit. */
const AMOUNT = oneOf('max min num total input output prompt completion budget');

/** The words of a name in any style: `dbPassword`, `DB_PASSWORD`, `db-password2`, `数据库密码`. */
function wordsOf(name: string): string[] {
  const spaced = name
    .replace(/([a-z\d])([A-Z])/g, '$1 $2')
    .replace(/([A-Z])([A-Z][a-z]{2})/g, '$1 $2')
    .replace(/密[码碼钥鑰]|秘钥|私钥|口令|令牌|凭[证据]/g, ' $& ');
  return spaced.toLowerCase().match(/sm4|v3|[a-z]+|[\u4e00-\u9fff]+/g) ?? [];
}

interface Word {
  text: string;
  /** Whether this is the last word before a dot. */
  endsPart: boolean;
  isInLastPart: boolean;
}

/** A longer key is judged by its end. */
const KEY_MAX = 200;

function read(key: string): Word[] {
  const parts = key
    .slice(-KEY_MAX)
    .split('.')
    .map(wordsOf)
    .filter(words => words.length > 0);
  const words: Word[] = [];
  parts.forEach((part, number) =>
    part.forEach((text, at) => {
      const joined = PAIR.test(`${words.at(-1)?.text} ${text}`) ? words.pop()!.text + text : text;
      words.push({ text: joined, endsPart: at === part.length - 1, isInLastPart: number === parts.length - 1 });
    }),
  );
  return words;
}

/** `itself`: the key ends with a word for a password. `within`: other words follow, as in `secrets.mail`. */
function judge(key: string): 'itself' | 'weak' | 'within' | null {
  const words = read(key);
  const last = words.at(-1)?.text ?? '';
  const at = words.findLastIndex(word => STRONG.test(word.text) && (word.endsPart || word.isInLastPart));
  if (WEAK.test(last)) return 'weak';
  if (at < 0) return null;
  const found = words[at]!.text;
  if (
    /^(max)?tokens$/.test(found) &&
    (found !== 'tokens' || words.slice(Math.max(0, at - 2), at).some(word => AMOUNT.test(word.text)))
  )
    return null;
  if (at === words.length - 1) return 'itself';
  return SETTING.test(last) || CHINESE_SETTING.test(last) || (last === 'user' && found.includes('credential'))
    ? null
    : 'within';
}

/** Whether a key such as `spring.datasource.password` holds a password. */
export const isSecretKey = (key: string): boolean => judge(key) !== null;

/** Whether what is nested in a key are passwords, as in `secrets` or `api-keys`. */
export const holdsSecrets = (key: string): boolean => judge(key) === 'itself';

/** An empty value, a boolean or a variable reference. */
const NO_PASSWORD = /^(?:|true|false|null|none|~|\[\]|\{\}|\$\{[\w.-]+:?-?\}|\{\{ ?[\w.]+ ?\}\}),?$/i;

const AMOUNT_OR_TIME = /^(?:-?\d{1,5}|\d{1,9} ?(?:ms|s|m|h|d))$/;

/** Whether this key's value must be masked. */
export function isSecret(key: string, value: string): boolean {
  const kind = NO_PASSWORD.test(value) ? null : judge(key);
  // Real tokens are long; short values are usually counts or durations.
  return kind !== null && !(kind === 'within' && /token/i.test(key) && AMOUNT_OR_TIME.test(value));
}
