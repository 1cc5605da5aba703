// Replaces the ranking of mdBook's search, which does not index Chinese and favors long reference tables.
// Sections are ranked with BM25. Chinese has no spaces, so its terms are pairs of adjacent characters.
window.addEventListener('load', () => {
  const { Index, stemmer } = window.elasticlunr;

  // A query for one of these words also finds the others in its group. Chinese words must have two characters.
  const SYNONYMS = [
    'config configuration', 'auth authentication', 'admin administrator', 'k8s kubernetes', 'https tls ssl',
    'tenant namespace', 'beta gray grey canary', 'delete remove', 'rollback revert', 'db database', 'daemon systemd',
    '鉴权 认证', '部署 搭建 安装', '报错 错误 异常', '删除 摘除 剔除 移除', '修改 更改', '开启 启用', '关闭 禁用',
    '登录 登陆', '账号 帐号 用户', '刷新 生效', '扩容 添加', '保存 存储',
  ].map((group) => group.split(' '));
  const STOP_WORDS = new Set('a an and are can do does how i in is it my of on or the to what when where why with'.split(' '));
  const CHINESE_STOP_WORDS = /为什么|怎么办|怎么|怎样|如何|是否|什么|哪里|哪些|多少|请问|[的了吗呢和]/g;
  // Guides and operations pages have weight 1.
  const PAGE_WEIGHTS = [[/^internals\//, 0.5], [/^reference\//, 0.8], [/README\.html#(?!common|常见)/, 0.6]];
  const TITLE_WEIGHT = 3;
  const PHRASE_WEIGHT = 0.5;
  const SYNONYM_WEIGHT = 0.8;
  const OTHER_LANGUAGE_WEIGHT = 0.3;
  const [K1, B] = [1.2, 0.6];

  const isChinese = (text) => /\p{Script=Han}/u.test(text);
  const onChinesePage = /\/zh\//.test(location.pathname);
  const pairs = (items, separator) => items.slice(1).map((item, i) => items[i] + separator + item);

  const stems = new Map();
  function stem(word) {
    if (!stems.has(word)) stems.set(word, stemmer(word));
    return stems.get(word);
  }

  // `phrases` are pairs of adjacent words, so that a pasted error message finds the section that quotes it.
  function tokenize(text) {
    const latin = (text.toLowerCase().match(/[a-z0-9]+/g) ?? []).filter((word) => !STOP_WORDS.has(word)).map(stem);
    const runs = (text.match(/\p{Script=Han}+/gu) ?? []).map((run) => [...run]);
    const chinese = runs.flatMap((run) => (run.length > 1 ? pairs(run, '') : run));
    return { words: [...latin, ...chinese], phrases: pairs(latin, ' ') };
  }

  // Maps each term to the sections that contain it, with its weighted frequency there.
  function buildPostings(docs) {
    const sections = Object.entries(docs).map(([ref, doc]) => ({
      ref,
      // The title of the page and the heading of the section, once if they are equal.
      title: tokenize([...new Set(doc.breadcrumbs.split(' » '))].join(' ')),
      body: tokenize(doc.body),
    }));
    const averageLength = sections.reduce((sum, { body }) => sum + body.words.length, 0) / sections.length;
    const postings = new Map();
    for (const { ref, title, body } of sections) {
      const bodyWeight = 1 / (1 - B + (B * body.words.length) / averageLength);
      for (const [field, weight] of [[title, TITLE_WEIGHT], [body, bodyWeight]]) {
        for (const term of [...field.words, ...field.phrases]) {
          if (!postings.has(term)) postings.set(term, new Map());
          const counts = postings.get(term);
          counts.set(ref, (counts.get(ref) ?? 0) + weight);
        }
      }
    }
    return postings;
  }

  let postings;
  const groups = SYNONYMS.map((group) => group.flatMap((word) => tokenize(word).words));

  // The term and its alternatives, each with a weight. The last term may be a word that is still being typed.
  function alternatives(term, isLast) {
    const others = groups.filter((group) => group.includes(term)).flat();
    if (isChinese(term) ? term.length === 1 : isLast && !postings.has(term)) {
      const matches = (known) => (isChinese(term) ? known.includes(term) : known.startsWith(term) && !known.includes(' '));
      others.push(...[...postings.keys()].filter(matches));
    }
    return [[term, 1], ...others.map((other) => [other, SYNONYM_WEIGHT])];
  }

  Index.prototype.search = function (query) {
    const { docs } = this.documentStore;
    const total = window.search.doc_urls.length;
    postings ??= buildPostings(docs);

    const hits = new Map();
    function add(terms, isWord) {
      const best = new Map();
      const matching = new Set(terms.flatMap(([term]) => [...(postings.get(term)?.keys() ?? [])])).size;
      const rarity = Math.log(1 + (total - matching + 0.5) / (matching + 0.5));
      for (const [term, weight] of terms) {
        for (const [ref, count] of postings.get(term) ?? []) {
          best.set(ref, Math.max(best.get(ref) ?? 0, (weight * rarity * count) / (count + K1)));
        }
      }
      for (const [ref, score] of best) {
        const hit = hits.get(ref) ?? { score: 0, words: 0 };
        hits.set(ref, { score: hit.score + score, words: hit.words + Number(isWord) });
      }
    }
    const { words, phrases } = tokenize(query.replace(CHINESE_STOP_WORDS, ' '));
    for (const word of new Set(words)) add(alternatives(word, word === words.at(-1)), true);
    for (const phrase of new Set(phrases)) add([[phrase, PHRASE_WEIGHT]], false);

    const preferChinese = isChinese(query) || onChinesePage;
    const results = [...hits].map(([ref, hit]) => {
      const url = decodeURI(window.search.doc_urls[ref]);
      const page = PAGE_WEIGHTS.find(([pattern]) => pattern.test(url))?.[1] ?? 1;
      // The reference and the internals exist only in English.
      const translated = !/^(reference|internals)\//.test(url);
      const language = translated && url.startsWith('zh/') !== preferChinese ? OTHER_LANGUAGE_WEIGHT : 1;
      // Sections that match more of the query rank higher, but none has to match all of it.
      return { ref, doc: docs[ref], score: hit.score * Math.sqrt(hit.words) * page * language };
    });
    return results.sort((a, b) => b.score - a.score);
  };
});
