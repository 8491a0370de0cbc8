'use strict';
(async () => {
const $ = id => document.getElementById(id);
const packed = Uint8Array.from(atob($('data').textContent.trim()), c => c.charCodeAt(0));
const stream = new Blob([packed]).stream().pipeThrough(new DecompressionStream('deflate'));
const D = JSON.parse(await new Response(stream).text());

// ---- data: columns, one value for each turn

const COLOURS = {
  leader: '#0072b2', follower: '#dde3e8', pre: '#f0c75e', candidate: '#e69f00',
  bad: '#d55e00', slow: '#cc79a7', vote: '#c77f00', append: '#56b4e9',
  beat: '#cdd4da', order: '#000', good: '#009e73', text: '#1d2733', dim: '#51606f',
};
const ROLES = ['follower', 'pre-candidate', 'candidate', 'leader', 'no member'];
const sums = deltas => { let at = 0; return deltas.map(delta => at += delta); };
const T = sums(D.t), COUNT = T.length;
const FIRST = [0];  // the first item of each turn
for (const count of D.items.count) FIRST.push(FIRST[FIRST.length - 1] + count);
{  // page.cc says how these are written
  const last = D.members.map(() => 0);
  D.step = D.step.map((since, turn) => last[D.m[turn]] += since);
  const texts = column => {
    let newest = -1;
    return column.map(back => { const text = newest + 1 - back; newest = Math.max(newest, text); return text; });
  };
  D.items.text = texts(D.items.text);
  for (let turn = 0; turn < COUNT; ++turn) {
    for (let item = FIRST[turn]; item < FIRST[turn + 1]; ++item) {
      D.items.other[item] = D.items.other[item] === 0 ? -1 : turn + D.items.other[item];
    }
  }
  const spans = ([ends, took, ...rest]) => sums(ends).map((turn, i) => [D.m[turn], T[turn] - took[i], T[turn], ...rest.map(column => column[i])]);
  D.writes = spans(D.writes);
  D.calls[2] = texts(D.calls[2]);
  D.calls = spans(D.calls);
}
const MEMBERS = D.members.map((name, index) => ({name, index, turns: []}));
const ALL = T.map((_, turn) => turn);
T.forEach((_, turn) => MEMBERS[D.m[turn]].turns.push(turn));
const END = Math.max(1, D.end);

// The last of `turns` at or before a time, as an index into them.
function before(turns, time) {
  let low = 0, high = turns.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (T[turns[middle]] <= time) low = middle + 1; else high = middle;
  }
  return low - 1;
}

// What a member was, and from when to when.
for (const member of MEMBERS) {
  member.spans = [];
  for (const turn of member.turns) {
    const last = member.spans[member.spans.length - 1];
    if (last && last.role === D.role[turn] && last.term === D.term[turn]) continue;
    if (last) last.to = T[turn];
    member.spans.push({from: T[turn], to: END, role: D.role[turn], term: D.term[turn]});
  }
  if (member.spans.length) member.spans[0].from = Math.min(member.spans[0].from, T[0]);
  for (const [index, from, to, paused] of D.down) {
    if (index === member.index) member.spans.push({from, to, role: paused ? -2 : -1});
  }
}

// Who leads: of two that believe so, the one of the later term.
const REIGNS = [];
{
  const led = MEMBERS.flatMap(member => member.spans.filter(span => span.role === 3)
      .map(span => ({...span, name: member.name}))).sort((a, b) => a.term - b.term);
  let at = T[0] || 0;
  led.forEach((span, index) => {
    const next = led[index + 1];
    const to = next ? Math.min(span.to, next.from) : span.to;
    if (span.from > at) REIGNS.push({from: at, to: span.from});
    if (to > Math.max(at, span.from)) REIGNS.push({...span, from: Math.max(at, span.from), to});
    at = Math.max(at, to);
  });
  if (at < END) REIGNS.push({from: at, to: END});
}

// ---- the view

const picture = $('picture'), ink = picture.getContext('2d');
const LEFT = 92;
let width = 0, height = 0, from = 0, to = END, selected = -1, beats = false;
let rows = [], scroll = 0, found = '';
const x = time => LEFT + (time - from) / (to - from) * (width - LEFT);
const timeAt = pixel => from + (pixel - LEFT) / (width - LEFT) * (to - from);
const seconds = time => (time / 1e6).toFixed(3) + ' s';
const milliseconds = time => Math.round(time / 1000).toLocaleString('en') + ' ms';

function hatch(colour, wide) {
  const tile = document.createElement('canvas');
  tile.width = tile.height = wide ? 9 : 5;
  const pen = tile.getContext('2d');
  pen.strokeStyle = colour;
  pen.lineWidth = 1.2;
  pen.moveTo(0, tile.height);
  pen.lineTo(tile.width, 0);
  pen.stroke();
  return ink.createPattern(tile, 'repeat');
}
const HATCHED = {bad: hatch(COLOURS.bad), down: hatch('#9aa5b1', true), still: hatch('#6d7883'), dark: hatch('#6b4b00')};

// A bar with its text, if there is room for it; hatched bars can be told apart
// without colour.
function bar(left, right, y, h, colour, text, pattern, light) {
  const a = Math.max(LEFT, x(left)), b = Math.min(width, x(right));
  if (b < LEFT || a > width) return;
  const w = Math.max(1, b - a);
  ink.fillStyle = colour;
  ink.fillRect(a, y, w, h);
  if (pattern) { ink.fillStyle = pattern; ink.fillRect(a, y, w, h); }
  if (!text || w < 26) return;
  ink.save();
  ink.beginPath();
  ink.rect(a, y - 3, w - 2, h + 6);
  ink.clip();
  if (pattern) {
    ink.fillStyle = '#ffffffd0';
    ink.fillRect(a + 2, y + 1, ink.measureText(text).width + 4, h - 2);
  }
  ink.fillStyle = light ? '#fff' : COLOURS.text;
  ink.fillText(text, a + 4, y + h - 3);
  ink.restore();
}

const paint = {
  faults(y) {
    for (const fault of D.faults) {
      bar(fault.t, fault.t + Math.max(fault.for, 1), y + fault.row * 15, 12, '#fff4ec', fault.text, HATCHED.bad);
    }
  },
  leader(y) {
    for (const reign of REIGNS) {
      if (reign.name) {
        bar(reign.from, reign.to, y, 14, '#cfe4f2', `${reign.name} leads term ${reign.term}`);
      } else {
        bar(reign.from, reign.to, y, 14, '#fff', `nobody leads, ${milliseconds(reign.to - reign.from)}`, HATCHED.bad);
      }
    }
  },
  // Its text where there is room before the next entry, or else its number.
  log(y) {
    D.log.forEach(([index, time, text], number) => {
      const at = x(time);
      if (at < LEFT || at > width) return;
      const next = number + 1 < D.log.length ? x(D.log[number + 1][1]) : width;
      ink.fillStyle = COLOURS.good;
      ink.fillRect(at, y + 2, 1.5, 9);
      for (const words of [D.texts[text], String(index)]) {
        if (next - at < ink.measureText(words).width + 8) continue;
        ink.fillText(words, at + 4, y + 11);
        break;
      }
    });
  },
  role(y, member) {
    for (const span of member.spans) {
      if (span.role < 0) {
        bar(span.from, span.to, y, 14, '#fff', span.role === -1 ? 'down' : `does not run, ${milliseconds(span.to - span.from)}`, span.role === -1 ? HATCHED.down : HATCHED.still);
      } else if (span.role === 3) {
        bar(span.from, span.to, y, 14, COLOURS.leader, `leader of ${span.term}`, null, true);
      } else if (span.role === 4) {
        bar(span.from, span.to, y + 2, 11, '#fff', ROLES[4]);
      } else if (span.role === 0) {
        bar(span.from, span.to, y + 2, 11, COLOURS.follower, `follower of ${span.term}`);
      } else {
        bar(span.from, span.to, y, 14, span.role === 1 ? COLOURS.pre : COLOURS.candidate, `${ROLES[span.role]} of ${span.term}`, HATCHED.dark);
      }
    }
  },
  turns(y, member) {
    member.y = y + 5;
    ink.fillStyle = COLOURS.dim;
    let last = -9;
    for (let i = Math.max(0, before(member.turns, from)); i < member.turns.length; ++i) {
      const at = x(T[member.turns[i]]);
      if (at > width) break;
      if (at < LEFT || at - last < 1) continue;
      last = at;
      ink.fillRect(at, y + 1, 1, 8);
    }
  },
  disk(y, member) {
    let last = -9;
    for (const [index, begin, end] of D.writes) {
      if (index !== member.index || end < from || begin > to) continue;
      const slow = end - begin >= 100000;
      if (!slow && x(begin) - last < 1) continue;
      last = x(begin);
      bar(begin, end, y + 1, slow ? 11 : 6, slow ? COLOURS.slow : '#aab4be', slow ? `disk ${milliseconds(end - begin)}` : '');
    }
  },
  commit(y, member) {
    const most = Math.max(1, D.commits);
    ink.strokeStyle = COLOURS.good;
    ink.beginPath();
    let last = null;
    for (let i = Math.max(0, before(member.turns, from)); i < member.turns.length; ++i) {
      const turn = member.turns[i], at = Math.max(LEFT, x(T[turn]));
      if (at > width) break;
      const level = y + 13 - D.commit[turn] / most * 11;
      if (last === null) ink.moveTo(at, level); else { ink.lineTo(at, last); ink.lineTo(at, level); }
      last = level;
    }
    const end = member.spans.find(span => span.role === -1 && span.to === END);
    if (last !== null) ink.lineTo(Math.min(width, x(end ? end.from : END)), last);
    ink.stroke();
  },
  calls(y, member) {
    let last = -9, free = LEFT;
    for (const [index, begin, end, text, failed] of D.calls) {
      if (index !== member.index || end < from || begin > to) continue;
      if (!failed && x(begin) - last < 1) continue;
      last = x(begin);
      const words = failed && last >= free ? D.texts[text] : '';
      if (words) free = x(end);
      bar(begin, end, y + 1, 9, failed ? '#fff' : '#bfe3d6', words, failed ? HATCHED.bad : null);
    }
  },
  name(y, name) {
    for (const [begin, end, owner, how] of name.held) {
      bar(begin, end < 0 ? END : end, y + 1, 12, '#f3e3c3', D.texts[owner]);
      if (how >= 0 && x(end) >= LEFT) {
        ink.fillStyle = COLOURS.bad;
        ink.fillRect(x(end) - 1, y, 2, 14);
        ink.fillText(D.texts[how], x(end) + 4, y + 11);
      }
    }
  },
};

function layout() {
  rows = [];
  const add = (label, height, draw, what, of) => rows.push({label, height, draw, what, of});
  const lanes = D.faults.reduce((most, fault) => Math.max(most, fault.row + 1), 0);
  if (lanes) add('faults', lanes * 15 + 4, paint.faults);
  add('leader', 19, paint.leader);
  add('log', 19, paint.log);
  for (const member of MEMBERS) {
    add(member.name, 18, paint.role, member, member);
    add('  turns', 13, paint.turns, member, member);
    add('  disk', 14, paint.disk, member, member);
    add('  commit', 17, paint.commit, member, member);
    add('  calls', 16, paint.calls, member, member);
  }
  for (const name of D.names) add(D.texts[name.name], 16, paint.name, name);
}

// Messages between what is drawn. Routine ones only where each has some pixels.
function messages() {
  const density = (width - LEFT) / Math.max(1, before(ALL, to) - before(ALL, from));
  let hidden = 0;
  const first = Math.max(0, before(ALL, from - 2e6));
  for (let turn = first; turn < COUNT && T[turn] <= to; ++turn) {
    const sender = MEMBERS[D.m[turn]];
    if (sender.y === undefined) continue;
    for (let item = FIRST[turn]; item < FIRST[turn + 1]; ++item) {
      if (D.items.kind[item] !== 0 || !(D.items.flags[item] & 4)) continue;
      const lost = D.items.flags[item] & 1, routine = D.items.flags[item] & 2;
      const words = D.texts[D.items.text[item]];
      const vote = /^(pre-)?vote/.test(words), order = words.startsWith('campaign');
      if (routine && !beats && !lost) { ++hidden; continue; }
      if (!vote && !order && !lost && density < 5) { ++hidden; continue; }
      const other = D.items.other[item];
      const receiver = other >= 0 ? MEMBERS[D.m[other]] : MEMBERS[D.items.peer[item]];
      if (!receiver || receiver.y === undefined) continue;
      const a = x(T[turn]), b = other >= 0 ? x(T[other]) : a + 9;
      if (b < LEFT || a > width) continue;
      const middle = other >= 0 ? receiver.y : sender.y + Math.sign(receiver.y - sender.y) * 16;
      ink.strokeStyle = lost ? COLOURS.bad : order ? COLOURS.order : vote ? COLOURS.vote : routine ? COLOURS.beat : COLOURS.append;
      ink.lineWidth = order ? 2.2 : vote ? 1.6 : routine ? 0.8 : 1;
      ink.setLineDash(lost ? [4, 3] : []);
      ink.beginPath();
      ink.moveTo(Math.max(LEFT, a), sender.y);
      ink.lineTo(Math.max(LEFT, b), middle);
      if (lost) { ink.moveTo(b - 3, middle - 3); ink.lineTo(b + 3, middle + 3); ink.moveTo(b + 3, middle - 3); ink.lineTo(b - 3, middle + 3); }
      ink.stroke();
    }
  }
  ink.setLineDash([]);
  ink.lineWidth = 1;
  return hidden;
}

function overview() {
  const scale = time => LEFT + time / END * (width - LEFT);
  ink.fillStyle = '#f4f6f8';
  ink.fillRect(LEFT, 2, width - LEFT, 30);
  MEMBERS.forEach((member, index) => {
    const h = Math.max(2, 26 / MEMBERS.length - 1);
    for (const span of member.spans) {
      ink.fillStyle = span.role === 3 ? COLOURS.leader : span.role < 0 ? '#fff' : COLOURS.follower;
      ink.fillRect(scale(span.from), 4 + index * (h + 1), Math.max(1, scale(span.to) - scale(span.from)), h);
    }
  });
  ink.strokeStyle = COLOURS.text;
  ink.strokeRect(scale(from), 2, Math.max(3, scale(to) - scale(from)), 30);
  ink.fillStyle = COLOURS.dim;
  ink.fillText('whole run', 6, 20);
}

function ruler() {
  const step = 10 ** Math.floor(Math.log10((to - from) / 4));
  const each = [1, 2, 5, 10].map(n => n * step).find(n => (to - from) / n < 9);
  for (let time = Math.ceil(from / each) * each; time < to; time += each) {
    ink.fillStyle = '#eceff2';
    ink.fillRect(x(time), 50, 1, height);
    ink.fillStyle = COLOURS.dim;
    ink.fillText((time / 1e6).toFixed(Math.max(1, 6 - Math.floor(Math.log10(each)))) + ' s', x(time) + 3, 46);
  }
}

// Long names differ at their end.
function fit(label) {
  let shown = label;
  while (shown.length > 3 && ink.measureText(shown).width > LEFT - 12) shown = '…' + shown.slice(shown[0] === '…' ? 2 : 1);
  return shown;
}

function draw() {
  const density = devicePixelRatio || 1;
  width = picture.clientWidth;
  height = picture.clientHeight;
  picture.width = width * density;
  picture.height = height * density;
  ink.scale(density, density);
  ink.font = '11px system-ui, sans-serif';
  ink.fillStyle = '#fff';
  ink.fillRect(0, 0, width, height);
  ruler();
  let y = 54 - scroll;
  for (const row of rows) {
    if (y + row.height > 50 && y < height) {
      row.draw(y, row.what);
      ink.fillStyle = '#fff';
      ink.fillRect(0, y - 1, LEFT - 2, row.height);
      ink.fillStyle = row.of && row.draw === paint.role ? COLOURS.text : COLOURS.dim;
      ink.fillText(fit(row.label), 6, y + 11);
    } else if (row.of) {
      row.of.y = row.draw === paint.turns ? y + 5 : row.of.y;
    }
    y += row.height;
  }
  const hidden = messages();
  ink.fillStyle = '#fff';
  ink.fillRect(0, 0, width, 34);
  overview();
  if (selected >= 0) {
    ink.fillStyle = COLOURS.leader;
    ink.fillRect(x(T[selected]), 36, 1.5, height);
    chain();
  }
  $('info').textContent = `${seconds(to - from)} of ${seconds(END)}, ${COUNT.toLocaleString('en')} turns` + (hidden ? `; ${hidden.toLocaleString('en')} messages hidden: zoom in` : '');
}

// ---- causes

const place = turn => `${D.members[D.m[turn]]}:${D.step[turn]}`;

// The turn that a place is in, or -1.
function turnOf(text) {
  const [name, number] = text.split(':');
  const member = MEMBERS.find(one => one.name === name);
  if (!member || !(+number > 0)) return -1;
  return member.turns.findLast(turn => D.step[turn] <= +number) ?? -1;
}

// The causes of a turn, the nearest first: what the run itself explains, else
// the messages that led to it, one from another.
function causes(turn) {
  const known = D.why[turn];
  if (known) return known.map(([at, time, text]) => ({turn: at, time, text: D.texts[text]}));
  const chained = [];
  const seen = new Set([turn]);
  for (let at = turn; chained.length < 12;) {
    let next = -1;
    for (let item = FIRST[at]; item < FIRST[at + 1]; ++item) {
      const other = D.items.other[item];
      if (D.items.flags[item] & 6 || other < 0 || seen.has(other)) continue;
      chained.push({turn: other, time: T[other], text: `${D.members[D.m[other]]}: ${D.texts[D.items.text[item]]}`});
      next = other;
    }
    if (next < 0) break;
    seen.add(at = next);
  }
  return chained;
}

function chain() {
  ink.strokeStyle = '#000';
  ink.lineWidth = 2;
  let last = selected;
  for (const cause of causes(selected)) {
    if (cause.turn < 0 || cause.turn === last) continue;
    const a = MEMBERS[D.m[last]], b = MEMBERS[D.m[cause.turn]];
    ink.setLineDash(cause.text.startsWith('silence') ? [5, 4] : []);
    ink.beginPath();
    ink.moveTo(Math.max(LEFT, x(T[last])), a.y);
    ink.lineTo(Math.max(LEFT, x(T[cause.turn])), b.y);
    ink.stroke();
    last = cause.turn;
  }
  ink.setLineDash([]);
  ink.lineWidth = 1;
}

// ---- the side

function element(tag, text, parent) {
  const made = document.createElement(tag);
  made.textContent = text;
  if (parent) parent.append(made);
  return made;
}

// A line that leads to a turn.
function link(list, turn, time, text, bad) {
  const line = element('li', '', list);
  element('time', seconds(time), line);
  line.append(text);
  if (bad) line.className = 'bad';
  if (turn < 0) return line;
  line.tabIndex = 0;
  line.onclick = () => select(turn, true);
  line.onkeydown = event => { if (event.key === 'Enter') select(turn, true); };
  return line;
}

function show() {
  const time = selected < 0 ? from : T[selected];
  $('state_title').textContent = `State at ${seconds(time)}`;
  const table = $('state');
  table.replaceChildren();
  const head = element('tr', '', table);
  for (const title of ['', 'role', 'term', 'commit', 'last', 'applied']) element('th', title, head);
  for (const member of MEMBERS) {
    const turn = member.turns[before(member.turns, time)];
    const row = element('tr', '', table);
    element('td', member.name, row);
    const down = member.spans.some(span => span.role === -1 && span.from <= time && time < span.to);
    if (turn === undefined || down) { element('td', 'down', row); continue; }
    for (const value of [ROLES[D.role[turn]], D.term[turn], D.commit[turn], D.last[turn], D.applied[turn]]) element('td', value, row);
  }
  $('turn').replaceChildren();
  $('why').replaceChildren();
  if (selected >= 0) {
    $('turn_title').textContent = `Turn ${place(selected)}`;
    for (let item = FIRST[selected]; item < FIRST[selected + 1]; ++item) {
      const out = D.items.flags[item] & 4, peer = D.items.peer[item];
      const whom = peer >= 0 ? D.members[peer] : {1: 'disk', 5: 'host'}[D.items.kind[item]] ?? 'client';
      const lost = D.items.flags[item] & 1 ? ' (never arrives)' : '';
      element('p', `${out ? '▸ to' : '◂ from'} ${whom}: ${D.texts[D.items.text[item]]}${lost}`, $('turn'));
    }
    for (const cause of causes(selected)) link($('why'), cause.turn, cause.time, cause.text);
  }
  for (const line of $('story').children) {
    const here = +line.dataset.turn === selected && selected >= 0;
    line.classList.toggle('at', here);
    if (here) line.scrollIntoView({block: 'nearest'});
  }
}

function select(turn, move) {
  selected = Math.max(-1, Math.min(COUNT - 1, turn));
  if (selected >= 0 && move && (T[selected] < from || T[selected] > to)) {
    const half = (to - from) / 2;
    look(T[selected] - half, T[selected] + half);
  }
  if (selected >= 0) history.replaceState(null, '', '#' + place(selected));
  show();
  draw();
}

function look(begin, end) {
  const span = Math.min(END, Math.max(200, end - begin));
  from = Math.max(0, Math.min(END - span, begin));
  to = from + span;
  draw();
}
function zoom(factor, around) {
  look(around - (around - from) * factor, around + (to - around) * factor);
}

// ---- what people do

const KEYS = [
  ['← →', 'turn of this member; with Shift: of all'], ['↑ ↓', 'another member'],
  ['[ ]', 'the turning point before, and behind'], ['c  e', 'to the cause; to the effect'],
  ['f', 'the broken rule'], ['+ − 0', 'zoom; all'], ['/  n  N', 'find; next; the one before'],
  ['h', 'heartbeats'], ['?', 'this'],
];

function step(delta, all) {
  const turns = all || selected < 0 ? ALL : MEMBERS[D.m[selected]].turns;
  const at = selected < 0 ? before(turns, from) : turns.indexOf(selected);
  select(turns[Math.max(0, Math.min(turns.length - 1, at + delta))], true);
}
function otherMember(delta) {
  if (selected < 0) return step(0, true);
  const next = MEMBERS[D.m[selected] + delta];
  if (next) select(next.turns[Math.max(0, before(next.turns, T[selected]))], true);
}
function turningPoint(delta) {
  const time = selected < 0 ? from : T[selected];
  const points = D.story.filter(point => point[0] >= 0 && (delta > 0 ? point[1] > time : point[1] < time));
  const next = delta > 0 ? points[0] : points[points.length - 1];
  if (next) select(next[0], true);
}
function effect() {
  for (let item = FIRST[selected]; item < FIRST[selected + 1]; ++item) {
    if (D.items.flags[item] & 4 && D.items.other[item] >= 0) return select(D.items.other[item], true);
  }
}
function search(delta) {
  if (!found) return;
  const fits = D.texts.map(text => text.toLowerCase().includes(found));
  for (let i = 1; i <= COUNT; ++i) {
    const turn = (selected + delta * i + 2 * COUNT) % COUNT;
    for (let item = FIRST[turn]; item < FIRST[turn + 1]; ++item) {
      if (fits[D.items.text[item]]) return select(turn, true);
    }
  }
  $('info').textContent = `"${found}" is nowhere`;
}

const ACTIONS = {
  ArrowLeft: event => step(-1, event.shiftKey), ArrowRight: event => step(1, event.shiftKey),
  ArrowUp: () => otherMember(-1), ArrowDown: () => otherMember(1),
  '[': () => turningPoint(-1), ']': () => turningPoint(1),
  c: () => { const cause = causes(selected).find(one => one.turn >= 0 && one.turn !== selected); if (cause) select(cause.turn, true); },
  e: effect, f: () => { if (D.rule) { look(D.rule.t - 600000, D.rule.t + 200000); select(D.open_turn, true); } },
  '+': () => zoom(0.5, selected < 0 ? (from + to) / 2 : T[selected]),
  '-': () => zoom(2, selected < 0 ? (from + to) / 2 : T[selected]),
  0: () => look(0, END), '/': () => $('find').focus(), n: () => search(1), N: () => search(-1),
  h: () => { beats = !beats; draw(); }, '?': () => $('keys').showModal(),
};
document.addEventListener('keydown', event => {
  if (event.target === $('find') || event.ctrlKey || event.metaKey || event.altKey) return;
  const action = ACTIONS[event.key];
  if (!action) return;
  event.preventDefault();
  action(event);
});
$('find').onkeydown = event => {
  if (event.key === 'Escape') picture.focus();
  if (event.key !== 'Enter') return;
  found = $('find').value.toLowerCase();
  picture.focus();
  search(event.shiftKey ? -1 : 1);
};
$('help').onclick = () => $('keys').showModal();

picture.onmousedown = down => {
  const box = picture.getBoundingClientRect(), pixel = down.clientX - box.left, y = down.clientY - box.top;
  if (y < 34) {
    const middle = (pixel - LEFT) / (width - LEFT) * END, half = (to - from) / 2;
    return look(middle - half, middle + half);
  }
  const begin = from, span = to - from;
  let moved = false;
  const move = event => {
    const by = event.clientX - down.clientX;
    moved = moved || Math.abs(by) > 3;
    if (moved) look(begin - by / (width - LEFT) * span, begin - by / (width - LEFT) * span + span);
  };
  const up = () => {
    removeEventListener('mousemove', move);
    removeEventListener('mouseup', up);
    if (moved) return;
    const member = [...MEMBERS].sort((a, b) => Math.abs((a.y ?? 1e9) - y) - Math.abs((b.y ?? 1e9) - y))[0];
    const at = Math.max(0, before(member.turns, timeAt(pixel)));
    const next = member.turns[at + 1];
    const near = next !== undefined && T[next] - timeAt(pixel) < timeAt(pixel) - T[member.turns[at]] ? next : member.turns[at];
    select(near, false);
  };
  addEventListener('mousemove', move);
  addEventListener('mouseup', up);
};
picture.addEventListener('wheel', event => {
  event.preventDefault();
  if (event.shiftKey) {
    const most = rows.reduce((sum, row) => sum + row.height, 60) - height;
    scroll = Math.max(0, Math.min(Math.max(0, most), scroll + event.deltaY));
    return draw();
  }
  zoom(event.deltaY > 0 ? 1.25 : 0.8, timeAt(event.clientX - picture.getBoundingClientRect().left));
}, {passive: false});
addEventListener('resize', draw);

// ---- how it opens

document.title = D.title;
$('verdict').textContent = D.rule ? D.rule.text : D.fine;
$('verdict').className = D.rule ? 'bad' : D.story.some(point => point[3]) ? '' : 'good';
if (D.rule) {
  $('rule').hidden = false;
  $('rule').textContent = D.rule.full + (D.open_turn >= 0 ? ` (${place(D.open_turn)})` : '');
}
element('table', '', $('keys'));
for (const [keys, what] of KEYS) {
  const row = element('tr', '', $('keys').firstChild);
  element('th', keys, row);
  element('td', what, row);
}
for (const [turn, time, text, bad] of D.story) link($('story'), turn, time, D.texts[text], bad).dataset.turn = turn;
layout();
const wanted = decodeURIComponent(location.hash.slice(1));
const asked = wanted ? turnOf(wanted) : -1;
if (D.open >= 0 && asked < 0) look(D.open - 600000, D.open + 400000);
if (asked >= 0) look(T[asked] - 500000, T[asked] + 500000);
select(asked >= 0 ? asked : D.open_turn, true);
if (wanted && asked < 0) $('info').textContent = `${wanted} is no turn of this run`;
picture.focus();
document.body.dataset.ready = 'yes';
})();
