/**
 * The style sheet that is embedded in every HTML report. It supports light screens, dark screens and printing.
 *
 * Some class names have a one-letter prefix:
 *
 * - `v-` selects the colour of a verdict, as in `v-pass`.
 * - `t-` selects the tone of a text, which is `t-good`, `t-bad` or `t-unsure`.
 * - `c-` selects the colour of a state on the timeline and in its legend, as in `c-green`.
 * - `k-` marks a key in the legend. `k-band` is the sample of the shaded band that shows a fault.
 *
 * The rule for `html[data-lang]` hides the language that the reader has not selected. The class `jump` marks a button
 * that shows a moment on the timeline, and `hit` marks a node or a connection that a fault has affected.
 */
export const REPORT_STYLE_SHEET = `
:root{color-scheme:light dark;--ink:#16202b;--soft:#5a6875;--faint:#8794a1;--line:#dde3e9;--ground:#f6f8fa;
--card:#fff;--on-dark-state:#fff;
--green:#187a62;--amber:#d9922b;--red:#c0392b;--grey:#9aa5b1;--band:#7d4ac733;--bandline:#7d4ac7;--good:#1b7f5f;
--bad:#b3261e;--unsure:#9a6700;--focus:#2f6fde}
@media (prefers-color-scheme:dark){:root{--ink:#e6ebf0;--soft:#a3b0bd;--faint:#7b8794;--line:#2c3743;--ground:#11171d;
--card:#182028;--on-dark-state:#000;
--green:#2ea583;--amber:#dd9a3c;--red:#e05a4e;--grey:#7b8794;--band:#a37bee3d;--bandline:#b394f5;--good:#4cc79d;
--bad:#ff8a80;--unsure:#e3b341;--focus:#6ea8fe}}
*{box-sizing:border-box}
body{margin:0;background:var(--ground);color:var(--ink);
font:15px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,"Noto Sans",sans-serif;font-variant-numeric:tabular-nums}
main{max-width:1200px;margin:0 auto;padding:28px 24px 48px}
h1{font-size:26px;line-height:1.2;margin:2px 0 6px;letter-spacing:-.01em}
h2{font-size:17px;margin:0 0 4px}
p{margin:0 0 8px}
.soft,.note{color:var(--soft)}
.note{font-size:13px;margin:0 0 12px;text-wrap:pretty}
code,.mono{font-family:ui-monospace,SFMono-Regular,Menlo,Consolas,monospace;font-size:.88em;overflow-wrap:anywhere}
html[data-lang=en] [lang=pt-BR],html[data-lang=pt-BR] [lang=en]:not(html){display:none}
header.top{display:flex;justify-content:space-between;gap:24px;align-items:flex-start}
.brand{font-size:12px;letter-spacing:.09em;text-transform:uppercase;color:var(--soft)}
.languages{display:flex;border:1px solid var(--line);border-radius:8px;overflow:hidden;flex:none}
.languages button{border:0;background:none;color:var(--soft);font:inherit;font-size:13px;padding:5px 11px;
cursor:pointer}
.languages button[aria-pressed=true]{background:var(--ink);color:var(--card)}
a{color:var(--focus);text-underline-offset:3px}
:focus-visible{outline:2px solid var(--focus);outline-offset:2px}
.verdict{display:flex;gap:20px;align-items:center;margin:18px 0;padding:18px 22px;border-radius:12px;
background:var(--card);border:1px solid var(--line);border-left:8px solid var(--tone)}
.verdict strong{font-size:30px;line-height:1.1;color:var(--tone);letter-spacing:-.01em}
.verdict ul{margin:6px 0 0;padding-left:18px}
.v-pass{--tone:var(--good)}.v-fail{--tone:var(--bad)}
.v-inconclusive,.v-unsupported,.v-interrupted,.v-error{--tone:var(--unsure)}
.figures{display:grid;grid-template-columns:repeat(auto-fit,minmax(140px,1fr));gap:12px;margin:0 0 18px}
.figures div{background:var(--card);border:1px solid var(--line);border-radius:12px;padding:12px 16px}
.figures dt{font-size:12.5px;color:var(--soft);line-height:1.3}
.figures dd{margin:2px 0 0;font-size:22px;font-weight:600;letter-spacing:-.01em}
section{background:var(--card);border:1px solid var(--line);border-radius:12px;padding:18px 22px;margin:0 0 18px}
.wide{overflow-x:auto}
.wide :is(td.point,th.point,tbody th,.cards tr>:first-child){position:sticky;left:0;background:var(--card)}
.sequence{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(440px,100%),1fr));gap:18px;margin:12px 0}
.sequence figure{margin:0;font-size:13px;text-align:center}
.sequence figcaption{color:var(--soft);margin-bottom:4px}
.sequence figure>div{display:grid;row-gap:6px}
.sequence b{background:var(--card);overflow-wrap:anywhere}
.lifeline{width:1px;margin:0 auto;background:var(--line)}
.arrow{position:relative;border-bottom:1.5px solid;line-height:1.25;padding:0 8px 2px}
.arrow::after{content:"";position:absolute;right:-1px;bottom:-5px;border:4px solid transparent;border-right:0;
border-left:8px solid}
.arrow.back::after{right:auto;left:-1px;rotate:180deg}
.arrow.surplus,.arrow.missing{color:var(--bad)}.arrow.unanswered,.arrow.empty{color:var(--unsure)}
.arrow.missing{border-bottom-style:dashed}
table{width:100%;border-collapse:collapse;font-size:14px}
th,thead td{text-align:left;font-weight:600;color:var(--soft);font-size:12.5px;padding:4px 12px 6px 0;
border-bottom:1px solid var(--line)}
td{padding:7px 12px 7px 0;border-bottom:1px solid var(--line);vertical-align:top}
tbody tr:last-child td{border-bottom:0}
td.number,th.number{text-align:right;white-space:nowrap}
.gate td:first-child a{white-space:nowrap}
th.property{text-align:center;vertical-align:top;color:var(--ink);padding:4px 4px 6px;min-width:48px}
th.property small{display:block;font-weight:400;font-size:11px;line-height:1.25;color:var(--soft)}
td.property{text-align:center;font-weight:700;padding:7px 4px}
td.point{min-width:200px}th.property code{overflow-wrap:normal}
td.bar{width:22%;min-width:120px}
.tag{display:inline-block;white-space:nowrap;font-weight:600;font-size:13px}
.t-good{color:var(--good)}.t-bad{color:var(--bad)}.t-unsure{color:var(--unsure)}
.tag::before{display:inline-block;width:1.25em}
.t-good.tag::before{content:"✓"}.t-bad.tag::before{content:"✕"}.t-unsure.tag::before{content:"?"}
.numbers{color:var(--soft);font:12px/1.5 ui-monospace,SFMono-Regular,Menlo,Consolas,monospace;overflow-wrap:anywhere}
.violations{margin:6px 0 0;padding:0;list-style:none}
.violations li{margin:0 0 2px}
button.jump{border:0;background:none;padding:0;color:var(--bad);font:inherit;font-size:13.5px;text-align:left;
cursor:pointer;text-decoration:underline;text-decoration-style:dotted;text-underline-offset:3px;
overflow-wrap:anywhere}
button.jump.plain{color:inherit}
svg{display:block;width:100%;height:auto}
.chart.narrow,.cell-label{display:none}
.command{display:block;margin:2px 0 6px;padding:6px 10px;border:1px solid var(--line);border-radius:6px;
background:var(--ground);white-space:pre-wrap;user-select:all}
nav{margin:0 0 10px;font-size:14px}
li{overflow-wrap:anywhere}
svg text{font:11.5px system-ui,-apple-system,"Segoe UI",Roboto,"Noto Sans",sans-serif;fill:var(--soft)}
svg .name{text-anchor:end}svg .node{fill:var(--ink);font-weight:600}
.axis line{stroke:var(--line);stroke-width:1}
.axis text{text-anchor:middle}.axis text.name{text-anchor:end}
text.state{fill:#000;font-weight:600;font-size:11px}text.state:is(.c-green,.c-red){fill:var(--on-dark-state)}
.c-green{--c:var(--green)}.c-amber{--c:var(--amber)}.c-red{--c:var(--red)}.c-grey{--c:var(--grey)}
.lane rect[class]{fill:var(--c)}
.band rect{fill:var(--band);stroke:var(--bandline);stroke-width:.8;stroke-dasharray:3 2}
.band text{fill:var(--bandline);font-weight:600}
.mark line{stroke:var(--soft);stroke-dasharray:2 3}.mark text{text-anchor:middle}
.cursor line{stroke:var(--focus);stroke-width:2}.cursor text{fill:var(--focus);font-weight:700;text-anchor:middle}
.services path{fill:none;stroke:var(--faint);stroke-width:1.5}.services path.hit{stroke-dasharray:7 4}
.services rect{fill:var(--ground);stroke:var(--faint)}.services text{text-anchor:middle;font-size:13px}
.services .hit{stroke:var(--red);stroke-width:3}
.dot{fill:var(--green);opacity:.7}
line.budget{stroke:var(--bad);stroke-dasharray:5 4}text.budget{text-anchor:end;fill:var(--bad)}
.meter{height:8px;border-radius:4px;background:var(--line);overflow:hidden;margin-top:7px}
.meter i{display:block;height:100%;background:var(--good)}.meter.over i{background:var(--bad)}
.legend{display:flex;flex-wrap:wrap;gap:4px 18px;font-size:13px;color:var(--soft);margin:8px 0 0}
.legend i{display:inline-block;width:14px;height:10px;border-radius:2px;margin-right:6px;background:var(--c)}
.legend .k-band{background:var(--band);border:1px dashed var(--bandline)}
details summary{cursor:pointer;font-weight:600;padding:6px 0}
.facts{display:grid;grid-template-columns:fit-content(40%) 1fr;gap:4px 18px;font-size:14px;margin:0}
ul+.facts{margin:12px 0 4px}
.facts dt{color:var(--soft);overflow-wrap:anywhere}
.facts dd{margin:0;overflow-wrap:anywhere}
footer{font-size:13px;color:var(--soft)}
@media screen and (max-width:640px){main{padding:16px 12px}section{padding:14px}.verdict{flex-direction:column;
align-items:flex-start;gap:8px;padding:14px}header.top{gap:8px}h1{font-size:22px;overflow-wrap:anywhere}
.chart,td.bar,.cards thead,.cards td.blank,.claims thead{display:none}.chart.narrow{display:block}
td{padding-right:8px}.tag{white-space:normal}
:is(.cards,.claims) tbody tr{display:flex;flex-wrap:wrap;gap:4px 14px;padding:8px 0;border-top:1px solid var(--line)}
:is(.cards,.claims) tbody td{padding:0;border:0;min-width:0;text-align:left;overflow-wrap:anywhere}
:is(.cards,.claims) tbody td:first-child{flex-basis:100%;font-weight:600}.gate td:first-child a{white-space:normal}
.cell-label{display:block;font-weight:400;font-size:11.5px;color:var(--soft)}}
@media print{:root{color-scheme:light;--ink:#000;--soft:#444;--faint:#666;--line:#ccc;--ground:#fff;--card:#fff;
--green:#187a62;--amber:#d9922b;--red:#c0392b;--grey:#9aa5b1;--band:#7d4ac733;--bandline:#7d4ac7;--good:#1b7f5f;
--bad:#b3261e;--unsure:#9a6700;--on-dark-state:#fff}
@page{size:A4 landscape;margin:12mm}*{print-color-adjust:exact;-webkit-print-color-adjust:exact}
main{max-width:none;padding:0}.languages,nav{display:none}section,.verdict,.figures div,.chart{break-inside:avoid}
h2,h3,.note{break-after:avoid}svg{max-height:150mm}
section{padding:10px 14px}section.long{break-inside:auto}tr{break-inside:avoid}
body{font-size:12px}button.jump{text-decoration:none}.wide{overflow:visible}}
`;

/**
 * The rules that a printable summary page adds to the style sheet of the reports. Its sizes are relative to the size of
 * the body's font, which is smaller on paper so that the page fits on one sheet.
 */
export const SUMMARY_STYLE_SHEET = `
body{font-size:14px;line-height:1.3}
main{max-width:1080px}
h1{font-size:1.9em;margin:0}h2{font-size:1.2em;margin:0 0 .25em}.brand{font-size:.9em}
.verdict{margin:.7em 0;padding:.6em 1em;gap:1.5em;border-radius:6px}
.verdict>div{flex:none}.verdict strong{font-size:1.9em}
.facts{font-size:1em;gap:.1em .8em}
.sections{display:grid;grid-template-columns:1fr 1fr;gap:.8em 1.6em}
section{background:none;border:0;padding:0;margin:0;min-width:0}section.full{grid-column:1/-1}
p{margin:.35em 0 0}ul{margin:0;padding-left:1.2em}li{margin:0 0 .15em}
table{font-size:1em}th,td{font-size:1em;padding:.2em .8em .2em 0;vertical-align:top}
tbody th{color:var(--ink);width:21%}tbody tr:last-child td{border-bottom:1px solid var(--line)}
.definition{color:var(--soft);font-size:.92em;padding:.25em 0 .2em .6em}
footer{font-size:.92em;margin-top:.8em}
.wide tbody th{background:var(--ground)}
@media screen and (max-width:640px){section.half{grid-column:1/-1}.verdict>div{flex:initial}
tr{display:grid;grid-auto-flow:column;grid-auto-columns:minmax(0,1fr);border-bottom:1px solid var(--line)}
tr>*,tbody tr:last-child td{border:0;overflow-wrap:anywhere}td.number,th.number{white-space:normal}
tbody th{width:auto}th.definition{display:none}td.definition{grid-area:2/1/auto/span 4;padding-left:0}}
@media print{@page{size:A4 portrait;margin:10mm 12mm}body{font-size:7.5pt}}
`;
