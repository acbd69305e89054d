// @ts-check
import { h, render } from './dom.js'

/** @type {typeof import('../../../../../test/browser/node_modules/uplot')} */
const Plot = Reflect.get(window, 'uPlot')

/** @param {string} name of a custom property; it follows the colour scheme */
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(name)

/**
 * @typedef {[number, ...(number | null)[]]} Row a time in Unix milliseconds, and a value for each series
 * @typedef {{at: number, label: string}} Mark
 * @typedef {{name: string, colour: number, shape?: 'area' | 'bar'}} Series a line by default; bars are stacked, the last one lowest
 * @typedef {{rows: Row[], from: number, to: number, marks?: Mark[], gaps?: number[][], step?: number}} Data
 *   gaps are the periods without figures, and step is the time that a row of a stepped chart covers
 * @typedef {import('./dom.js').Child} Child
 */

/**
 * Returns a legend's entry.
 * @type {(series: Series, value: string, remark?: Child) => HTMLElement}
 */
export const entry = (series, value, remark) => h(`span.series${series.colour}`, {}, h('b', {}, value), ` ${series.name}`, remark)

/**
 * Returns a chart over time, and a function that gives it data.
 * @param {{series: Series[], format: (value: number) => string, signal: AbortSignal, height?: number, stepped?: boolean,
 *   legend?: (rows: Row[], pointed?: Row) => Child[]}} options signal ends the chart. In a stepped chart, each value lasts for one
 *   step. The default legend has the values under the pointer, or the last ones.
 */
export function chart({ series, format, signal, height = 180, stepped, legend }) {
  const figures = h('div.legend')
  const area = h('div.plot', { 'aria-hidden': 'true' }) // the legend has the figures
  /** @type {Data} */
  let data = { rows: [], from: 0, to: 1 }
  const hasBars = series.some((s) => s.shape === 'bar')
  const pointsPerRow = stepped ? 2 : 1
  const font = `12px ${colour('--font')}`
  const axis = { font, stroke: () => colour('--muted'), ticks: { show: false }, grid: { stroke: () => colour('--line'), width: 1 } }

  /** @type {(rows: Row[], pointed?: Row) => Child[]} */
  function currentValues(rows, pointed = rows.at(-1)) {
    return series.map((s, i) => {
      const value = pointed?.[i + 1]
      return entry(s, typeof value === 'number' ? format(value) : '–')
    })
  }

  /** @param {InstanceType<typeof Plot>} u */
  const showLegend = (u) => render(figures, (legend ?? currentValues)(data.rows, data.rows[Math.floor((u.cursor.idx ?? -1) / pointsPerRow)]))

  const bars = Plot.paths.bars?.({ disp: {
    x0: { unit: 1, values: (u) => Array.from(u.data[0], (at) => at + (data.step ?? 0) * 0.1) },
    size: { unit: 1, values: () => [(data.step ?? 0) * 0.8] },
  } })
  const plot = new Plot({
    width: 300, height, ms: 1, padding: [stepped ? 10 : 20, 28, 0, 0], legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { show: !stepped } },
    scales: { x: { range: () => [data.from, data.to] }, y: { range: (_, __, most) => [0, Math.max(hasBars ? 4 : 0, (most || 1) * 1.1)] } },
    axes: [
      { ...axis, grid: { show: false }, size: 28, space: stepped ? 70 : 90,
        values: (_, ticks) => ticks.map((at) => new Date(at).toLocaleTimeString('en', { hourCycle: 'h23' }).slice(0, stepped ? 5 : 8)) },
      { ...axis, size: 62, space: 30, values: (_, ticks) => ticks.map(format) },
    ],
    series: [{}, ...series.map((s) => ({
      stroke: () => colour(`--series${s.colour}`), points: { show: false },
      ...s.shape === 'bar' ? { width: 0, paths: bars } : { width: stepped ? 1.5 : 2 },
      fill: s.shape && (() => colour(`--series${s.colour}`) + (s.shape === 'area' ? '1f' : '')),
    }))],
    hooks: { drawClear: [(u) => drawGaps(u, data.gaps)], draw: [(u) => drawMarks(u, data), showLegend], setCursor: [showLegend] },
  }, [[], ...series.map(() => [])], area)

  /**
   * Returns the height at which a series is drawn in a row. A bar reaches from 0 to there, and the later bars cover its lower part.
   * @type {(row: Row, i: number) => number | null}
   */
  const top = (row, i) => series[i].shape !== 'bar' ? row[i + 1]
    : row[i + 1] ? series.reduce((sum, s, j) => sum + (j >= i && s.shape === 'bar' ? row[j + 1] ?? 0 : 0), 0) : null

  const resized = new ResizeObserver(() => area.clientWidth && plot.setSize({ width: area.clientWidth, height }))
  resized.observe(area)
  signal.addEventListener('abort', () => {
    resized.disconnect()
    plot.destroy()
  })
  return {
    element: h('div', {}, figures, area),
    /** @param {Data} next */
    show(next) {
      if (signal.aborted) return
      data = next
      const times = data.rows.flatMap(([at]) => [at, at + (data.step ?? 0) - 1].slice(0, pointsPerRow))
      // The end of a bar's step is undefined, because uPlot would narrow the bars to the distance from a null.
      const heights = series.map((s, i) =>
        data.rows.flatMap((row) => [top(row, i), s.shape === 'bar' ? undefined : row[i + 1]].slice(0, pointsPerRow)))
      plot.setData([times, ...heights])
    },
  }
}

/**
 * Shades the periods without figures, so that they do not look like zero.
 * @param {InstanceType<typeof Plot>} u
 * @param {number[][]} [gaps]
 */
function drawGaps(u, gaps = []) {
  const { ctx, bbox } = u
  ctx.save()
  ctx.fillStyle = `${colour('--line')}99`
  for (const period of gaps) {
    const [left, right] = period.map((at) => Math.max(bbox.left, u.valToPos(at, 'x', true)))
    ctx.fillRect(left, bbox.top, right - left, bbox.height)
  }
  ctx.restore()
}

/**
 * Draws a line at each mark, with its label above the chart unless a later mark's label is in the way.
 * @param {InstanceType<typeof Plot>} u
 * @param {Data} data
 */
function drawMarks(u, { marks = [], from }) {
  const { ctx, bbox } = u
  const ratio = devicePixelRatio
  let free = Infinity // labels must end left of this
  ctx.save()
  Object.assign(ctx, { strokeStyle: colour('--warning'), fillStyle: colour('--warning'), lineWidth: ratio, textAlign: 'left',
    textBaseline: 'bottom', font: `600 ${11 * ratio}px ${colour('--font')}` })
  ctx.setLineDash([4 * ratio, 3 * ratio])
  for (const { at, label } of marks.filter((mark) => mark.at >= from).reverse()) {
    const x = u.valToPos(at, 'x', true)
    const { width } = ctx.measureText(label)
    const left = Math.max(0, x - width - 5 * ratio) // near the left edge, the label runs across its line
    const fits = left + width < free
    ctx.beginPath()
    ctx.moveTo(x, bbox.top - (fits && left > 0 ? 14 * ratio : 0))
    ctx.lineTo(x, bbox.top + bbox.height)
    ctx.stroke()
    if (!fits) continue
    ctx.fillText(label, left, bbox.top - 3 * ratio)
    free = left - 12 * ratio
  }
  ctx.restore()
}
