name: Feature request
description: You cannot do something that you need.
body:
  - type: textarea
    id: need
    attributes:
      label: What are you trying to do?
      description: Describe your system and your goal, before any solution.
    validations:
      required: true
  - type: textarea
    id: attempts
    attributes:
      label: What have you tried, and where did it fall short?
