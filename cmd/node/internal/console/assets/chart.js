// @ts-check
import { h, render } from './dom.js'

/** @type {typeof import('../../../../../test/browser/node_modules/uplot')} */
const Plot = Reflect.get(window, 'uPlot')

/** @param {string} name of a custom property; it follows the colour scheme */
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(name)

/** @typedef {{at: number, label: string}} Mark */

/**
 * Returns a chart over time, and a function that gives it data. Times are Unix milliseconds.
 * @param {{names: string[], format: (value: number) => string, signal: AbortSignal, bars?: boolean}} options signal ends it
 */
export function chart({ names, format, signal, bars }) {
  const legend = h('div.legend')
  const area = h('div.plot', { 'aria-hidden': 'true' }) // the legend has the figures
  /** @type {Mark[]} */
  let marks = []
  let span = [0, 1]
  const font = `12px ${colour('--font')}`
  const axis = { font, stroke: () => colour('--muted'), ticks: { show: false }, grid: { stroke: () => colour('--line'), width: 1 } }

  /** @param {InstanceType<typeof Plot>} u */
  function drawMarks(u) {
    const { ctx, bbox } = u
    const ratio = devicePixelRatio
    let free = Infinity // labels must end left of this
    ctx.save()
    Object.assign(ctx, { strokeStyle: colour('--warning'), fillStyle: colour('--warning'), lineWidth: ratio, textAlign: 'right',
      textBaseline: 'bottom', font: `600 ${11 * ratio}px ${colour('--font')}` })
    ctx.setLineDash([4 * ratio, 3 * ratio])
    for (const { at, label } of marks.filter((mark) => mark.at >= span[0]).reverse()) {
      const x = u.valToPos(at, 'x', true)
      ctx.beginPath()
      ctx.moveTo(x, bbox.top - (x > free ? 0 : 14 * ratio))
      ctx.lineTo(x, bbox.top + bbox.height)
      ctx.stroke()
      if (x > free) continue
      ctx.fillText(label, x - 5 * ratio, bbox.top - 3 * ratio)
      free = x - ctx.measureText(label).width - 12 * ratio
    }
    ctx.restore()
  }

  /** @param {InstanceType<typeof Plot>} u */
  function showLegend(u) {
    render(legend, names.map((name, i) => {
      const value = u.data[i + 1][u.cursor.idx ?? u.data[0].length - 1]
      return h(`span.series${i}`, {}, h('b', {}, typeof value === 'number' ? format(value) : '–'), ` ${name}`)
    }))
  }

  const plot = new Plot({
    width: 300, height: 180, ms: 1, padding: [20, 28, 0, 0], legend: { show: false }, cursor: { y: false, drag: { x: false } },
    scales: { x: { range: () => [span[0], span[1]] }, y: { range: (_, __, most) => [0, bars ? Math.max(4, most * 1.1) : (most || 1) * 1.1] } },
    axes: [
      { ...axis, grid: { show: false }, size: 28, space: 90,
        values: (_, ticks) => ticks.map((at) => new Date(at).toLocaleTimeString('en', { hourCycle: 'h23' }).slice(0, bars ? 5 : 8)) },
      { ...axis, size: 62, space: 36, values: (_, ticks) => ticks.map(format) },
    ],
    series: [{}, ...names.map((_, i) => ({
      stroke: () => colour(`--series${i}`), width: bars ? 0 : 2, points: { show: false },
      fill: bars ? () => colour(`--series${i}`) : i === 0 ? () => `${colour('--series0')}1f` : undefined,
      paths: bars ? Plot.paths.bars?.({ disp: {
        x0: { unit: 1, values: (u) => Array.from(u.data[0], (at) => Math.floor(at / 6e4) * 6e4 + 6e3 + i * 16e3) },
        size: { unit: 1, values: () => [15e3] },
      } }) : undefined,
    }))],
    hooks: { draw: [drawMarks, showLegend], setCursor: [showLegend] },
  }, [[], ...names.map(() => [])], area)

  const resized = new ResizeObserver(() => area.clientWidth && plot.setSize({ width: area.clientWidth, height: 180 }))
  resized.observe(area)
  signal.addEventListener('abort', () => {
    resized.disconnect()
    plot.destroy()
  })
  return {
    element: h('div', {}, legend, area),
    /** @type {(rows: [number, ...(number | null)[]][], from: number, to: number, marked?: Mark[]) => void} */
    show(rows, from, to, marked = []) {
      if (signal.aborted) return
      span = [from, to]
      marks = marked
      plot.setData([rows.map((row) => row[0]), ...names.map((_, i) => rows.map((row) => row[i + 1]))])
    },
  }
}
