import type { Theme } from 'vitepress'
import DefaultTheme from 'vitepress/theme'
import ClusterPlayground from '../../playground/view/ClusterPlayground.vue'
import './style.css'

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => {
    // Don't name this `Playground`: inside playground.md, Vue would resolve that name to the page itself.
    app.component('ClusterPlayground', ClusterPlayground)
  },
} satisfies Theme
