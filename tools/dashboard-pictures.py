#!/usr/bin/env python3
"""Draws Grafana dashboards as SVG into this folder, from all that a Prometheus has of the namespace default.

    dashboard-pictures.py URL DASHBOARD.json…

Fails when a query of a panel, or a metric of an alert, has no answer.
"""

import json
import math
import re
import subprocess
import sys
import time
from html import escape
from itertools import cycle
from pathlib import Path
from urllib.request import urlopen

URL = sys.argv[1]
COLOURS = ["#73bf69", "#f2cc0c", "#5794f2", "#ff780a", "#f2495c"]
UNITS = {"short": "", "ops": "/s", "s": " s"}
# Of one cell of Grafana's grid.
WIDTH, HEIGHT = 42, 25


def query(expression, start, end):
    expression = expression.replace("$namespace", "default").replace("$__rate_interval", "10s")
    span = [f"--start={start}", f"--end={end}", "--step=1s"]
    answer = json.loads(subprocess.check_output(["promtool", "query", "-o", "json", "range", *span, URL, expression]))
    series = [(it["metric"], [(at, float(value)) for at, value in it["values"] if value != "NaN"]) for it in answer]
    return [it for it in series if it[1]] or sys.exit(f"no answer to {expression}")


def check_alerts(start, end):
    (group,) = json.load(urlopen(f"{URL}/api/v1/rules"))["data"]["groups"]
    for rule in group["rules"]:
        # A healthy cluster has this alert too, once its version of Kubernetes nears its end of life.
        is_at_rest = rule["state"] == "inactive" or rule["name"] == "NicoSupportEnding"
        if rule["health"] != "ok" or not is_at_rest:
            sys.exit(f"not at rest: {rule}")
        for metric in re.findall(r"\bnic?o_\w+", rule["query"]):
            query(metric, start, end)


def draw(panel, start, end):
    lines = [
        (re.sub(r"\{\{(\w+)\}\}", lambda name: labels[name[1]], target["legendFormat"]), points)
        for target in panel["targets"]
        for labels, points in query(target["expr"], start, end)
    ]
    highest = max(value for _, points in lines for _, value in points) or 1
    step = 10 ** math.floor(math.log10(highest))
    top = 2 * step * math.ceil(highest / step / 2)
    place, unit = panel["gridPos"], UNITS[panel["fieldConfig"]["defaults"]["unit"]]
    width, height = place["w"] * WIDTH - 8, place["h"] * HEIGHT - 8

    def x(at):
        return round(56 + (width - 84) * (at - start) / (end - start))

    def y(value):
        return round(height - 50 - (height - 92) * value / top)

    yield f'<g transform="translate({place["x"] * WIDTH + 4} {place["y"] * HEIGHT + 4})">'
    yield f'<rect width="{width}" height="{height}" rx="4" fill="#181b1f"/>'
    yield f'<text x="12" y="22" font-size="13" font-weight="bold">{escape(panel["title"])}</text>'
    for value in (0, top / 2, top):
        yield f'<path d="M{x(start)} {y(value)}H{x(end)}" stroke="#33363b"/>'
        yield f'<text x="48" y="{y(value) + 4}" text-anchor="end">{value:g}{unit}</text>'
    for at in (start, (start + end) // 2, end):
        yield f'<text x="{x(at)}" y="{y(0) + 16}" text-anchor="middle">{at - start} s</text>'
    legend = ""
    for (name, points), colour in zip(lines, cycle(COLOURS)):
        path = " ".join(f"{x(at)},{y(value)}" for at, value in points)
        yield f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="2"/>'
        legend += f'<tspan dx="12" fill="{colour}">■</tspan> {escape(name)}'
    yield f'<text y="{height - 12}">{legend}</text></g>'


def main():
    end = math.ceil(time.time())
    start = query("up", end - 3600, end)[0][1][0][0]
    check_alerts(start, end)
    for file in map(Path, sys.argv[2:]):
        panels = json.loads(file.read_text())["panels"]
        height = max(it["gridPos"]["y"] + it["gridPos"]["h"] for it in panels) * HEIGHT
        parts = [
            f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {24 * WIDTH} {height}"',
            ' font-family="sans-serif" font-size="11" fill="#ccccdc"><rect width="100%" height="100%" fill="#111217"/>',
            *(part for panel in panels for part in draw(panel, start, end)),
            "</svg>\n",
        ]
        Path(f"dashboard-{file.stem.removeprefix('nico-')}.svg").write_text("\n".join(parts), encoding="utf-8")


main()
