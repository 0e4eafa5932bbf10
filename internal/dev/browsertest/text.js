// An expression whose value has two functions. Each measures the page's text and returns its problems as sentences.
(() => {
  const slack = 1; // pixels, for rounding
  const quote = (text) => JSON.stringify(text.trim());
  const intersect = (a, b) => ({
    left: Math.max(a.left, b.left), right: Math.min(a.right, b.right), top: Math.max(a.top, b.top), bottom: Math.min(a.bottom, b.bottom),
  });
  const hasArea = (box) => box.right - box.left > slack && box.bottom - box.top > slack;

  function textNodes() {
    const nodes = [], walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    while (walker.nextNode()) {
      const node = walker.currentNode, parent = node.parentElement;
      if (parent.checkVisibility({ visibilityProperty: true }) && !parent.matches("details:not([open])")) nodes.push(node);
    }
    return nodes;
  }

  // Returns the boxes of a text's lines. A font's box is taller than its letters, so only the middle half counts.
  function lines(node, start = 0, end = node.length) {
    const range = new Range();
    range.setStart(node, start);
    range.setEnd(node, end);
    return [...range.getClientRects()].map(({ left, right, top, bottom, height }) => ({ left, right, top: top + height / 4, bottom: bottom - height / 4 }));
  }

  const scrolls = (element) => /auto|scroll/.test(getComputedStyle(element).overflow);

  // Returns the area outside which a text is cut off, and the nearest element in which it scrolls.
  function surroundings(node) {
    let clip = { left: -Infinity, right: Infinity, top: -Infinity, bottom: Infinity }, element = node.parentElement;
    for (; element !== document.body && !scrolls(element); element = element.parentElement) {
      if (getComputedStyle(element).overflow !== "visible") clip = intersect(clip, element.getBoundingClientRect());
    }
    return { clip, scroller: element };
  }

  function overlaps() {
    const problems = new Set(), boxes = [];
    for (const node of textNodes().filter((node) => node.data.trim())) {
      const { clip, scroller } = surroundings(node), cell = node.parentElement.closest("td, th");
      const bounds = cell?.contains(scroller) ? null : cell?.getBoundingClientRect();
      for (const box of lines(node).map((line) => intersect(line, clip)).filter(hasArea)) {
        if (bounds && (box.left < bounds.left - slack || box.right > bounds.right + slack)) problems.add(`${quote(node.data)} runs out of its cell`);
        const unscrolled = scroller === document.body ? box : intersect(box, scroller.getBoundingClientRect());
        boxes.push({ node, scroller, box, unscrolled });
      }
    }
    boxes.sort((a, b) => a.box.top - b.box.top);
    boxes.forEach((a, i) => {
      for (let j = i + 1; j < boxes.length && boxes[j].box.top < a.box.bottom; j++) {
        const b = boxes[j], shared = a.scroller === b.scroller ? intersect(a.box, b.box) : intersect(a.unscrolled, b.unscrolled);
        if (a.node !== b.node && hasArea(shared)) problems.add(`${quote(a.node.data)} and ${quote(b.node.data)} overlap`);
      }
    });
    return [...problems];
  }

  function isReadable({ node, offset }) {
    const { clip } = surroundings(node), cell = node.parentElement.closest("td, th");
    const area = cell ? intersect(clip, cell.getBoundingClientRect()) : clip;
    return node.data[offset] === " " || lines(node, offset, offset + 1).some((box) => hasArea(intersect(box, area)));
  }

  function lookalikes(names) {
    // A name may be spread over several nodes, for example by <wbr>.
    const nodes = textNodes(), text = nodes.map((node) => node.data).join("");
    const characters = nodes.flatMap((node) => Array.from({ length: node.length }, (_, offset) => ({ node, offset })));
    const problems = new Set(), nameByLook = new Map();
    for (const name of names ?? []) {
      if (!text.includes(name)) problems.add(`${quote(name)} is not on the page`);
      for (let at = text.indexOf(name); at >= 0; at = text.indexOf(name, at + name.length)) {
        const look = name.split("").filter((_, i) => isReadable(characters[at + i])).join("").trim();
        const other = nameByLook.get(look) ?? name;
        if (other !== name) problems.add(`${quote(other)} and ${quote(name)} both read ${quote(look)}`);
        nameByLook.set(look, name);
      }
    }
    return [...problems];
  }

  return { overlaps, lookalikes };
})()
