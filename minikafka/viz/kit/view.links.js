// The links that a sentence about a cut or a repair describes. A link is a row whose last two entries are its nodes.

export const nodesOf = links => [...new Set(links.flatMap(link => link.slice(-2)))];

// The `hub` is a node that all `changed` links share, if there is one. Its other links among the cuts that are `inForce`
// belong to the same sentence, so the node with the most cuts is chosen. `hasMore` says that further links are cut.
export function aroundHub(changed, inForce) {
  const all = [...new Map([...changed, ...inForce].map(link => [link.slice(-2).join(), link])).values()];
  const linksOf = (name, links) => links.filter(link => link.slice(-2).includes(name));
  const hubs = nodesOf(changed).filter(name => linksOf(name, changed).length === changed.length);
  const [hub] = hubs.sort((a, b) => linksOf(b, all).length - linksOf(a, all).length);
  const links = hub ? linksOf(hub, all) : changed;
  return { hub, links, hasMore: Boolean(hub) && links.length < all.length };
}

export const AMONG_OTHERS = " (among other cuts)";
