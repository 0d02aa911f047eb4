"""Serves the queue `figures`: sums up the numbers of a table for each value of its first column."""

import io
import sys
import threading

import pandas as pd
from caxton_client import Client, Task, TaskRejection

GROUPS_MAX = 20


def figures(task: Task) -> dict[str, object]:
    try:
        table = pd.read_csv(io.BytesIO(task.content))
    except ValueError as error:
        raise TaskRejection(f"the document is no table: {error}") from error
    task.progress(f"has read {len(table)} rows")
    sums = table.groupby(table.columns[0]).sum(numeric_only=True)
    if sums.empty:
        raise TaskRejection("the table needs a column of numbers after its first one")
    largest = sums.nlargest(GROUPS_MAX, sums.columns[0]).round(2)
    return {"rows": len(table), "groups": len(sums), "largest": largest.reset_index().to_dict("records")}


def stop_with_parent(client: Client) -> None:
    sys.stdin.read()
    client.close()


with Client(sys.argv[1]) as caxton:
    threading.Thread(target=stop_with_parent, args=[caxton], daemon=True).start()
    caxton.serve("default/figures", figures, slots=2).wait()
