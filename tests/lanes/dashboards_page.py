"""Writes the part of the book's page `dashboards.md` that lists the panels, and draws each panel as an SVG file.

A drawing has the title, the unit and the legend of the panel's JSON, and the values of Prometheus's answer. Its colors suit a light and
a dark page.
"""
import math
import os
import re
from html import escape

from brokers import ROOT

PAGE = os.path.join(ROOT, "bin", "book", "src", "dashboards.md")
FOLDER = os.path.join(os.path.dirname(PAGE), "panels")
MARK = "<!-- tests/lanes/dashboards.py --draw writes the rest of this page. -->\n"
COLORS = ("#3b82d6", "#e07b1a", "#2f9e5b", "#d6455d", "#9467d0", "#1aa3a8")
WIDTH, LEFT, RIGHT, TOP, BOTTOM = 360, 62, 352, 28, 108


def file_name(panel):
    return re.sub(r"\W+", "-", panel["title"].lower()) + ".svg"


def listing(boards):
    """The text after MARK."""
    text = ""
    for board in boards:
        text += "\n## %s\n\n%s\n\n| panel | meaning |\n|---|---|\n" % (board["title"].removeprefix("Ottla: "), board["description"])
        text += "".join("| ![%s](panels/%s) | %s |\n" % (panel["title"], file_name(panel), panel["description"]) for panel in board["panels"])
    return text


def shown(value, unit):
    """A value with one of Grafana's units."""
    if unit == "percentunit":
        return "%.3g%%" % (value * 100)
    if unit == "s":
        return "%.3g ms" % (value * 1000) if 0 < value < 1 else "%.3g s" % value
    power = min(4, int(math.log10(value) // 3)) if value >= 1 else 0
    name = {"bytes": "B", "Bps": "B/s", "reqps": "/s", "ops": "/s", "short": "", "none": ""}[unit]
    return ("%.3g %s%s" % (value / 1000 ** power, ("", "k", "M", "G", "T")[power], name)).strip()


def label(x, y, words, more=""):
    return '<text x="%d" y="%d"%s>%s</text>' % (x, y, more, escape(words))


def chart(series, unit, begin, end):
    """The elements of a chart, and its height. It has the series with the greatest values."""
    chosen = sorted(sorted(series, key=lambda one: -max(value for _, value in one[1]))[:len(COLORS)])
    peak = max(value for _, points in chosen for _, value in points) or 1
    top = next(step for step in (factor * 10 ** math.floor(math.log10(peak)) for factor in (1, 2, 4, 6, 8, 10)) if step >= peak)
    parts = []
    for share in (0, 0.5, 1):
        y = BOTTOM - share * (BOTTOM - TOP)
        parts += ['<path d="M%d %dH%d" stroke="#8884"/>' % (LEFT, y, RIGHT), label(LEFT - 5, y + 4, shown(top * share, unit), ' text-anchor="end"')]
    parts += [label(LEFT, BOTTOM + 13, "%.0f s ago" % (end - begin)), label(RIGHT, BOTTOM + 13, "now", ' text-anchor="end"')]
    x, y = 8, BOTTOM + 29
    for (name, points), color in zip(chosen, COLORS):
        path = " ".join("%.0f,%.0f" % (LEFT + (at - begin) / (end - begin) * (RIGHT - LEFT), BOTTOM - value / top * (BOTTOM - TOP)) for at, value in points)
        width = 24 + 6.2 * len(name)
        x, y = (8, y + 14) if x > 8 and x + width > WIDTH else (x, y)
        parts += ['<path d="M%s M%d %dh10" fill="none" stroke="%s" stroke-width="1.6"/>' % (path, x, y - 4, color), label(x + 13, y, name)]
        x += width
    return parts, y + 7


def svg(panel, series, begin, end):
    """`series` has a name and the pairs of time and value for each line."""
    unit = panel["fieldConfig"]["defaults"]["unit"]
    if panel["type"] == "stat":
        parts, height = [label(RIGHT, 19, shown(series[0][1][-1][1], unit), ' font-size="20" text-anchor="end" fill="%s"' % COLORS[0])], 26
    else:
        parts, height = chart(series, unit, begin, end)
    head = '<svg xmlns="http://www.w3.org/2000/svg" width="{0}" height="{1}" viewBox="0 0 {0} {1}" font-family="sans-serif" font-size="11" fill="#7d8590">'
    return "\n".join([head.format(WIDTH, height), label(8, 16, panel["title"], ' font-size="13" font-weight="bold"'), *parts, "</svg>\n"])


def draw(boards, answers, begin, end):
    """Replaces the drawings and the list. `answers` has the series for each panel's title."""
    os.makedirs(FOLDER, exist_ok=True)
    for name in os.listdir(FOLDER):
        os.remove(os.path.join(FOLDER, name))
    for panel in (panel for board in boards for panel in board["panels"]):
        with open(os.path.join(FOLDER, file_name(panel)), "w") as out:
            out.write(svg(panel, answers[panel["title"]], begin, end))
    with open(PAGE) as page:
        head = page.read().split(MARK)[0]
    with open(PAGE, "w") as page:
        page.write(head + MARK + listing(boards))


def is_current(boards):
    """Whether the page and its drawings have the panels of the dashboards."""
    with open(PAGE) as page:
        names = sorted(file_name(panel) for board in boards for panel in board["panels"])
        return page.read().split(MARK)[1] == listing(boards) and sorted(os.listdir(FOLDER)) == names
