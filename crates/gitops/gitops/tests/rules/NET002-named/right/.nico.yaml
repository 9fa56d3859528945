conventions:
  externalIngresses: [default/*]
