name: Bug report
description: Something does not work as documented.
body:
  - type: markdown
    attributes:
      value: Do not report a vulnerability here; see SECURITY.md. Remove keys and tokens from all that you paste.
  - type: dropdown
    id: part
    attributes:
      label: Which part?
      options: [the node, the client, the ledger, the lab (aethel-chaos), the gate, the demo, the documents]
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: What did you run?
      description: Give the exact commands. For a run of the lab, add its seed and attach its results.json.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Your environment
      description: Give the version or commit, your system, and the output of `aethel doctor` or `aethel-chaos doctor`.
      render: text
