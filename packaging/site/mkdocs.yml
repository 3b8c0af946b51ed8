# The manual as a web site; see make site. The navigation comes from docs/README.md.
site_name: KalamDB
site_description: A SQL-first realtime database for chat, AI-agent history and collaborative apps
site_url: !ENV [SITE_URL, "http://localhost:8000/"]
repo_url: https://github.com/kalamdb/kalamdb-go
edit_uri: ""
docs_dir: ../../docs
site_dir: ../../bin/site
# The former paths of pages that have moved.
exclude_docs: |
  /ai-sdk.md
  /flows.md
  /monitoring.md
strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
hooks: [hooks.py]
extra_css: [tables.css] # from the hooks

theme:
  name: material
  font: false # no fonts from other sites
  features: [content.code.copy, navigation.tabs, navigation.footer, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}

markdown_extensions:
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # as on GitHub

plugins:
  - search
  - llmstxt:
      full_output: llms-full.txt
      sections: {} # from the navigation
