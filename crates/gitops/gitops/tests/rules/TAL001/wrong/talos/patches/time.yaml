machine:
  time:
    disabled: false
