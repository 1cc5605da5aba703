// mdBook indexes only words in Latin script. Queries that contain Chinese use a substring search instead.
window.addEventListener('load', () => {
  const index = window.elasticlunr.Index.prototype;
  const searchWords = index.search;
  index.search = function (query, options) {
    if (!/\p{Script=Han}/u.test(query)) {
      // Results in the language of the current page come first.
      const isChinese = (url) => /(^|\/)zh\//.test(url);
      const rank = (result) => Number(isChinese(window.search.doc_urls[result.ref]) !== isChinese(location.pathname));
      return searchWords.call(this, query, options).sort((a, b) => rank(a) - rank(b));
    }
    const terms = query.toLowerCase().match(/\p{Script=Han}+|\w+/gu);
    const results = Object.entries(this.documentStore.docs).map(([ref, doc]) => {
      const count = (text, term) => text.toLowerCase().split(term).length - 1;
      const scores = terms.map((term) => 10 * count(doc.breadcrumbs, term) + count(doc.body, term));
      return { ref, doc, score: Math.min(...scores) };
    });
    return results.filter((result) => result.score > 0).sort((a, b) => b.score - a.score);
  };
});
