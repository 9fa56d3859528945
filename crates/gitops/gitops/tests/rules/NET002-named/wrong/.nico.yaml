conventions:
  externalIngresses: [default/known]
