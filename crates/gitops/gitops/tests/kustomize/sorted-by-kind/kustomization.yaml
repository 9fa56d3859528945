resources: [../sorted]
sortOptions:
  order: legacy
  legacySortOptions: {orderFirst: [Service, Thing], orderLast: [Namespace]}
