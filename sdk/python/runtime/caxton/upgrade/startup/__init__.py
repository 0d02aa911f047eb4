"""Keeps the startup of a web application, which runs again after an upgrade, from replacing data as in `app.state.rows = []`.

1. A slot is a variable, or a key, member or attribute within its value.
2. `record` has the slots that a startup has assigned, and tells whether handlers have written them since.
3. `steps` tells the code of the startup from that of handlers. Before a handler runs, `snapshot` puts the data back.
"""
