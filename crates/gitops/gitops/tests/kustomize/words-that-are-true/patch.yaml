- op: add
  path: /spec/off
  value: [off, "off"]
